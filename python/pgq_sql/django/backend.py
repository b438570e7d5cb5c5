"""A backend for `django.tasks` and, before Django 6, for the django-tasks backport.

    TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}

Each task becomes an entry of `pgq_sql.django.tasks`, so the same workers run both kinds of task.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, ParamSpec, TypeVar, cast

from django.apps import apps
from django.core import checks

from .._text._task_names import task_name
from ..errors import InvalidArgument
from ..tasks import Call
from ._backend import _results
from ._backend._api import TaskResultDoesNotExist, base, task_backends
from ._backend._backport import Task, send, shared_exceptions, task_classes
from ._backend._jobs import as_json, job_options
from ._backend._options import ConfiguredBackend
from ._backend._registration import find, register
from ._registry import tasks

__all__ = ["PgqBackend", "prepare"]

P = ParamSpec("P")
R = TypeVar("R")

_MAX_ID = 2**63 - 1


class PgqBackend(ConfiguredBackend):
    """Stores tasks as jobs, in the current transaction. A result's id is the id of its job.

    `OPTIONS` accepts two keys. With `RETRY` set to True, a task that raises an exception is retried
    as its queue specifies. `KEEP_RESULTS` is the time for which successful results are kept: 7 days
    by default, or the queue's `keep_done` if it is None. With `"QUEUES": []`, a worker serves only
    the queues that tasks name in their definitions.

    `task_started` is sent for each attempt and after each wait. `task_finished` is sent before the
    final outcome is stored, but not after a cancellation, expiry, crash or interruption. An
    exception after `atomic_ack` has committed counts as a success. So does a return value that is
    too large or not JSON, but `return_value` then raises ResultNotKept.

    Each coroutine has its own event loop, and is not cancelled if its lease is lost.
    """

    task_class = Task
    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    @shared_exceptions()
    def validate_task(self, task: base.Task[..., Any]) -> None:
        """Check a task and register it. Django calls this method when a task is defined."""
        super().validate_task(task)
        register(task, self)

    def enqueue(
        self, task: base.Task[P, R], args: Sequence[Any], kwargs: Mapping[str, Any]
    ) -> base.TaskResult[P, R]:
        """Add a job that calls the task."""
        self.validate_task(task)
        args, kwargs = as_json(args), as_json(kwargs)
        options = job_options(task, self, enqueued_at=datetime.now(UTC))
        job = register(task, self).using(**options).enqueue(*args, **kwargs)
        stored = _results.Snapshot(
            job_id=job.job_id,
            state="ready",
            queue=task.queue_name,
            headers=options["headers"],
            payload={"args": args, "kwargs": kwargs},
        )
        result = _results.result_of(task, self.alias, stored)
        send("task_enqueued", type(self), result)
        return cast("base.TaskResult[P, R]", result)

    @shared_exceptions()
    def get_result(self, result_id: str) -> base.TaskResult[..., Any]:
        """Return the current state of a job, whose task this process must have imported.

        Requires the `observer` capability. The status is READY during a wait. `return_value` is
        None if the task acked in a `with` block. In `errors`, an expired lease or a cancellation
        has the class JobFailed. `enqueued_at` comes from the producer's clock. For a retried
        attempt, `started_at` and `last_attempted_at` give the time of its failure.
        """
        valid = re.fullmatch(r"[0-9]{1,19}", str(result_id)) and int(result_id) <= _MAX_ID
        if not (valid and (job := _results.read(tasks._clients.sync, int(result_id)))):
            raise TaskResultDoesNotExist(result_id)
        if (entry := find(name := task_name(job.headers))) is None:
            raise TaskResultDoesNotExist(
                f"job {result_id} is for {name!r}, which is not an imported Django task"
            )
        try:
            return _results.result_of(entry.definition, entry.backend_of(job.headers).alias, job)
        except InvalidArgument as error:
            raise TaskResultDoesNotExist(f"job {result_id}: {error}") from None

    def check(self, **_: Any) -> list[checks.CheckMessage]:
        """Report that the app is missing. Its own checks do not run in that case."""
        # On Django 6, django_tasks checks an instance of its own.
        if apps.is_installed("pgq_sql.django") or task_backends[self.alias] is not self:
            return []
        message = f"TASKS[{self.alias!r}] uses PgqBackend, but migrate does not create its queues"
        hint = 'Add "pgq_sql.django" to INSTALLED_APPS.'
        return [checks.Info(message, hint=hint, id="pgq_sql.W009")]


def prepare(task: base.Task[P, Any], /, *args: P.args, **kwargs: P.kwargs) -> Call:
    """Return a call of a Django task, for `Tasks.schedule` or the test helpers."""
    if not isinstance(task, task_classes()):
        raise TypeError(f"task must be a Django task, not {type(task).__name__}")
    backend = task.get_backend()
    # A module that declares a schedule must still load if the settings select another backend.
    ours = backend if isinstance(backend, PgqBackend) else PgqBackend(task.backend, {"QUEUES": []})
    return register(task, ours).using(**job_options(task, ours)).prepare(*args, **kwargs)
