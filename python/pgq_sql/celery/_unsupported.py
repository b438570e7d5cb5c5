"""Rejects the features of Celery that the adapter lacks, and names their replacements."""

from collections.abc import Callable, Mapping
from typing import NoReturn

_TYPED = "use a typed task, @tasks.task(), and its options"
_REPLACED = {
    "use typed tasks with using(children=[...]), or call delay() in a loop or in the task": (
        "chain group chord chunks map starmap link replace GroupResult"
    ),
    "use task.prepare(...) for a schedule or a child, or functools.partial(task.delay, ...)": (
        "s si signature subtask Signature"
    ),
    "use the hooks of a base= class, or middleware= and lifespan= of Tasks": "signals link_error",
    "use tasks.schedule(task.prepare(...), cron=...)": (
        "schedules crontab add_periodic_task on_after_configure on_after_finalize"
    ),
    "give options to each task, and replace beat entries with tasks.schedule(...)": (
        "conf config_from_object config_from_envvar"
    ),
    "create App(tasks), and import that object": "Celery current_app",
    "import the modules of the tasks; in Django, the worker finds tasks.py": "autodiscover_tasks",
    "use AsyncResult(id).revoke(), Client or the pgq command": "control",
    "use client.enqueue(queue, arguments, headers={'task': name})": "send_task",
    "decorate a function, and pass a subclass of pgq_sql.celery.Task as base=": "register_task",
    "remove the call, because shared tasks use the latest App": "set_default set_current",
    "use bind=True": "current_task",
    "compare the state with a string, such as 'SUCCESS'": "states",
    "give the task a queue of its own that has a rate limit": "rate_limit",
    "use time_limit, and clean up in a finally block": (
        "soft_time_limit SoftTimeLimitExceeded TimeLimitExceeded"
    ),
    "raise pgq_sql.DeadLetter or pgq_sql.Snooze": "Reject",
    "catch the OperationalError of psycopg, or of django.db in Django, around the call": (
        "OperationalError retry retry_policy"
    ),
    "only apply_async() chooses a queue, and a retry stays in it": "queue",
    "remove the call, because a result is deleted after a day": "forget",
    "remove it, because get() chooses its own intervals": "interval",
    "remove it, because a task may wait for another": "disable_sync_subtasks",
    "remove it, because terminate=True kills a child process": "signal",
    "use queue=": "exchange routing_key",
    "pass JSON values, UUIDs, decimals, times or bytes": "serializer compression",
    "a job runs again after a crash, unless a typed task sets max_attempts=1": (
        "acks_late reject_on_worker_lost"
    ),
    "use autoretry_for": "acks_on_failure_or_timeout",
    "a running job always has the state STARTED": "track_started",
    _TYPED: "priority pydantic throws typing Request",
}
INSTEAD = {name: advice for advice, names in _REPLACED.items() for name in names.split()}

METHODS = ("s", "si", "signature", "subtask", "chunks", "map", "starmap", "replace")
"""The methods of a task that fail when they are called."""

ATTRIBUTES = (
    "rate_limit",
    "soft_time_limit",
    "priority",
    "exchange",
    "routing_key",
    "compression",
    "throws",
    "Request",
)
"""The options that a base class must not set."""

ALREADY_SO = {
    "acks_late": True,
    "acks_on_failure_or_timeout": True,
    "disable_sync_subtasks": False,
    "reject_on_worker_lost": True,
    "serializer": "json",
    "track_started": True,
    "typing": True,
}
"""The values with which options ask for the behaviour that every job has."""


def message(name: str) -> str:
    """Say that a feature is missing, and what replaces it."""
    return f"pgq_sql.celery does not support {name}; {INSTEAD.get(name, _TYPED)}"


def reject_options(options: Mapping[str, object]) -> None:
    """Raise TypeError if one of these options, which have no effect, asks for one."""
    for name, value in options.items():
        if value is not None and value != ALREADY_SO.get(name):
            raise TypeError(message(name))


def reject_import(name: str, feature: str | None = None) -> NoReturn:
    """The `__getattr__` of a module. An import would hide the text of an AttributeError."""
    if name.startswith("_") or (feature or name) not in INSTEAD:
        raise AttributeError(f"pgq_sql.celery has no {name}")
    raise ImportError(message(feature or name))


def method(name: str) -> Callable[..., NoReturn]:
    """Return a method that raises TypeError."""

    def reject(*_args: object, **_kwargs: object) -> NoReturn:
        """Not supported. The error names the replacement."""
        raise TypeError(message(name))

    return reject
