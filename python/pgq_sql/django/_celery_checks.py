"""Reports the settings of Celery that decide when and where tasks run, which the adapter ignores.

A message names a setting but never shows its value, which may hold a password.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import suppress

from django.conf import settings
from django.core import checks

from ._discovery import import_views
from ._registry import tasks

_ADAPTER = "pgq_sql.celery"

# The endings of the settings that are an error, because periodic tasks would silently stop.
_SCHEDULES = {
    "BEAT_SCHEDULE": "Replace each entry with tasks.schedule(task.prepare(...), cron=...).",
    "BEAT_SCHEDULER": (
        "Periodic tasks that this scheduler stores, as django-celery-beat does, no longer run."
        " Declare each with tasks.schedule, or create it at run time with client.schedule."
    ),
}
_AFTER_SCHEDULES = "Then remove the setting. If Celery's beat still uses it, silence this check."

# The endings of the settings that get a warning, which Celery's older and newer names share.
# A further entry would fail deployments that pass now, so give it the level Info.
_REPLACEMENTS = {
    "_ROUTES": "Give each task its queue=.",
    "_DEFAULT_QUEUE": "Give each task its queue=.",
    "_TIME_LIMIT": "Give each task its time_limit=.",
    "_RATE_LIMIT": "Give the queue a rate limit.",
    "_ANNOTATIONS": "Give these options to the tasks.",
    "_ALWAYS_EAGER": "Use pgq_sql.testing.eager.",
}

_ZONE_HINT = "A cron schedule follows TIME_ZONE unless you pass timezone= to tasks.schedule."


def messages() -> Iterator[checks.CheckMessage]:
    """Yield at most one message for each such setting, if the project uses the adapter."""
    names = [name for name in dir(settings) if name.startswith("CELERY")]
    if names and _ADAPTER not in sys.modules:
        # Django runs its checks in no fixed order, so the views may not be imported yet. Its check
        # of the URLs reports an error in them.
        with suppress(Exception), tasks._undoing_on_error():
            import_views()
    if _ADAPTER not in sys.modules:
        return
    for name in names:
        text, value = f"{_ADAPTER} ignores {name}", getattr(settings, name)
        if not value:
            continue
        if replacement := _hint_for(name, _SCHEDULES):
            yield checks.Error(text, hint=f"{replacement} {_AFTER_SCHEDULES}", id="pgq_sql.E005")
        elif replacement := _hint_for(name, _REPLACEMENTS):
            yield checks.Warning(text, hint=replacement, id="pgq_sql.W010")
        elif name == "CELERY_TIMEZONE" and str(value) != settings.TIME_ZONE:
            yield checks.Info(text, hint=_ZONE_HINT, id="pgq_sql.I003")


def _hint_for(name: str, hints: dict[str, str]) -> str | None:
    return next((hint for ending, hint in hints.items() if name.endswith(ending)), None)
