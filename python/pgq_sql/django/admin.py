"""Links the dashboard from Django's admin."""

from __future__ import annotations

from typing import Any

from django.contrib import admin
from django.core.exceptions import PermissionDenied
from django.http import HttpRequest, HttpResponse, HttpResponseRedirect

from ._dashboard_checks import dashboard_url
from ._permissions import ACTIONS, is_permitted
from .models import Job

__all__: list[str] = []


@admin.register(Job)
class _DashboardLink(admin.ModelAdmin):  # type: ignore[type-arg]
    """Appears only if the project has the dashboard, and the user has any permission it needs."""

    def has_module_permission(self, request: HttpRequest) -> bool:
        return self.has_view_permission(request)

    def has_view_permission(self, request: HttpRequest, *_: Any, **__: Any) -> bool:
        return dashboard_url() is not None and is_permitted(request, *ACTIONS)

    def has_add_permission(self, *_: Any, **__: Any) -> bool:
        return False

    has_change_permission = has_delete_permission = has_add_permission

    def changelist_view(self, *_: Any, **__: Any) -> HttpResponse:
        if (url := dashboard_url()) is None:
            raise PermissionDenied
        return HttpResponseRedirect(url)

    change_view = delete_view = history_view = changelist_view
