"""The system checks of the dashboard. They import it only if the project's URLs do."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.urls import NoReverseMatch, Resolver404, get_script_prefix, resolve, reverse

from . import _checks, _settings


def dashboard_url() -> str | None:
    """Return the URL of the dashboard, or None if the project's URLs do not have a plain one."""
    try:
        return reverse("pgq_sql:dashboard") if getattr(settings, "ROOT_URLCONF", None) else None
    except NoReverseMatch:
        return None


def check_urls(**_: Any) -> list[checks.CheckMessage]:
    """Report a dashboard that is configured or included, but cannot be opened."""
    if _checks.is_migrate() or any(one.is_serious() for one in _checks.check_configuration()):
        return []
    return [checks.Info(fault, id="pgq_sql.W008") for fault in _faults()]


def _faults() -> Iterator[str]:
    options, url = _settings.current().dashboard, dashboard_url()
    if url is None:
        if options and f"{__package__}.urls" not in sys.modules:
            yield 'PGQ["DASHBOARD"] is set, but no URL includes "pgq_sql.django.urls"'
        return
    from ._dashboard import dashboard, imported_auth

    if not url.endswith("/"):
        yield f"the prefix of pgq_sql.django.urls must end in a slash: {url}"
    with suppress(Resolver404):
        if resolve("/" + url.removeprefix(get_script_prefix())).func is not dashboard:
            yield f"an earlier URL pattern hides the dashboard at {url}; move the dashboard up"
    if options.get("AUTH"):
        try:
            imported_auth(options["AUTH"])
        except ImproperlyConfigured as error:
            yield str(error)
