"""Reports the settings of Celery that `pgq_sql.celery` ignores.

A message names a setting but never shows its value, which may hold a password.
"""

from __future__ import annotations

import re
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
# A further entry would fail deployments that pass now, so add it to _HINTS instead.
_REPLACEMENTS = {
    "_ROUTES": "Give each task its queue=.",
    "_DEFAULT_QUEUE": "Give each task its queue=.",
    "_TIME_LIMIT": "Give each task its time_limit=.",
    "_RATE_LIMIT": "Give the queue a rate limit.",
    "_ANNOTATIONS": "Give these options to the tasks.",
    "_ALWAYS_EAGER": "Use pgq_sql.testing.eager.",
}

# The tables below omit this prefix, so that CELERYD_POOL and CELERY_WORKER_POOL are both POOL.
_PREFIX = re.compile(r"^CELERY(D?_)?(TASK_|WORKER_)?")

# These configure the broker, the result backend, events and log output, not which tasks run.
_HARMLESS = re.compile(
    r"(BROKER|REDIS|EVENT|RESULT_BACKEND|CACHE_BACKEND)(_.+)?|(RESULT_)?ACCEPT_CONTENT"
    r"|(RESULT_|MESSAGE_)?COMPRESSION|SEND_(TASK_)?(EVENTS|SENT_EVENT)|TRACK_STARTED"
    r"|PREFETCH_MULTIPLIER|HIJACK_ROOT_LOGGER|LOG_COLOR|(TASK_)?LOG_FORMAT"
    r"|BEAT_(SCHEDULE_FILENAME|MAX_LOOP_INTERVAL|SYNC_EVERY)"
)

# With one of these values, a setting asks for what the adapter does anyway.
_HARMLESS_VALUES: dict[str, tuple[object, ...]] = {
    "TIMEZONE": (None, ""),
    "ENABLE_UTC": (True,),
    "IMPORTS": ((), [], None),
    "INCLUDE": ((), [], None),
    "IGNORE_RESULT": (False,),
    "SERIALIZER": ("json",),
    "RESULT_SERIALIZER": ("json",),
    "ACKS_LATE": (True,),
    "ACKS_ON_FAILURE_OR_TIMEOUT": (True,),
    "REJECT_ON_WORKER_LOST": (True,),
    "EAGER_PROPAGATES": (False,),
    "EAGER_PROPAGATES_EXCEPTIONS": (False,),
}

_IMPORTS = 'Import these modules in the tasks.py of an app, or list all in PGQ["TASK_MODULES"].'
_PROPAGATES = "Use pgq_sql.testing.eager(reraise=True)."
_RERUNS = "A job runs again after a crash or a shutdown that interrupts it. Make tasks idempotent."
_HINTS = {
    "TIMEZONE": "A cron schedule follows TIME_ZONE unless you pass timezone= to tasks.schedule.",
    "ENABLE_UTC": "An eta or expires without a time zone is in UTC.",
    "IMPORTS": _IMPORTS,
    "INCLUDE": _IMPORTS,
    "QUEUES": "Give each task its queue=. List those that only calls name in App(queues=...).",
    "IGNORE_RESULT": "Results are stored. Set ignore_result=True on the tasks or their base class.",
    "RESULT_EXPIRES": "Results are kept for a day. A task can call current_job().keep_for(...).",
    "SERIALIZER": "Arguments are stored as JSON. Pass a primary key instead of an object.",
    "RESULT_SERIALIZER": "Results are stored as JSON.",
    "ACKS_LATE": _RERUNS,
    "REJECT_ON_WORKER_LOST": _RERUNS,
    "EAGER_PROPAGATES": _PROPAGATES,
    "EAGER_PROPAGATES_EXCEPTIONS": _PROPAGATES,
    "CONCURRENCY": "Start the worker with --concurrency for threads, or with --processes.",
    "POOL": "Tasks run in threads. For child processes, start the worker with --processes.",
    "MAX_TASKS_PER_CHILD": "Start the worker with --processes and --max-jobs-per-process.",
    "MAX_MEMORY_PER_CHILD": "Start the worker with --processes and --max-memory-per-process.",
}
_OTHER_HINT = "Remove the setting if neither Celery nor your own code still needs it."


def messages() -> Iterator[checks.CheckMessage]:
    """Yield at most one message for each ignored setting, if the project uses the adapter."""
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
        key = _PREFIX.sub("", name)
        if replacement := _hint_for(name, _SCHEDULES):
            if value:
                hint = f"{replacement} {_AFTER_SCHEDULES}"
                yield checks.Error(text, hint=hint, id="pgq_sql.E005")
        elif replacement := _hint_for(name, _REPLACEMENTS):
            if value:
                yield checks.Warning(text, hint=replacement, id="pgq_sql.W010")
        elif not _is_harmless(key, value):
            yield checks.Info(text, hint=_HINTS.get(key, _OTHER_HINT), id="pgq_sql.I003")


def _hint_for(name: str, hints: dict[str, str]) -> str | None:
    return next((hint for ending, hint in hints.items() if name.endswith(ending)), None)


def _is_harmless(key: str, value: object) -> bool:
    if key == "TIMEZONE" and str(value) == settings.TIME_ZONE:
        return True
    return bool(_HARMLESS.fullmatch(key)) or value in _HARMLESS_VALUES.get(key, ())
