"""The permissions that the dashboard requires."""

from __future__ import annotations

from typing import Any

from django.apps import apps as installed
from django.apps.registry import Apps
from django.db import router
from django.http import HttpRequest

from . import _migrating, _settings

ACTIONS = ("view", "change")


def is_permitted(request: HttpRequest, *actions: str) -> bool:
    """Return whether the user has the permission for one of these actions, or needs none."""
    if not are_required():
        return True
    user: Any = getattr(request, "user", None)
    names = (f"{_migrating.LABEL}.{action}_job" for action in actions)
    return user is not None and any(map(user.has_perm, names))


def create(using: str, apps: Apps = installed, **_: Any) -> None:
    """Receive `post_migrate`, and create the permissions if they are required."""
    if not are_required():
        return
    try:
        types: Any = apps.get_model("contenttypes", "ContentType")
        permissions: Any = apps.get_model("auth", "Permission")
    except LookupError:  # the app is not installed, or its migrations have not run
        return
    if not router.allow_migrate_model(using, permissions):
        return
    kind, _new = types.objects.using(using).get_or_create(app_label=_migrating.LABEL, model="job")
    for action in ACTIONS:
        permissions.objects.using(using).get_or_create(
            content_type=kind, codename=f"{action}_job", defaults={"name": f"Can {action} jobs"}
        )


def are_required() -> bool:
    """Return `PERMISSIONS`. It is off by default with `AUTH`, which may work without users."""
    options = _settings.current().dashboard
    return bool(options.get("PERMISSIONS", options.get("AUTH") is None))
