"""The side of a task that its callers use."""

from __future__ import annotations

import warnings
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any, Self
from uuid import UUID, uuid4

from .. import InvalidArgument
from .. import tasks as typed
from . import _current, _django, _job, _json, _stored, _unsupported, result
from ._base import BaseTask
from ._request import NextRun, Request, aware, delay_until
from .exceptions import Ignore

KEEP_RESULT = timedelta(days=1)


class Task(BaseTask):
    """A function that `App.task` or `shared_task` has decorated. Calling it runs it directly.

    A subclass that is passed as `base=` can set options, and override the hooks and `__call__`.
    Hooks run before the job is settled. One that follows a run may call `retry` with `throw=False`.
    An exception in a hook, other than `Ignore`, makes the job dead.

    In a worker's threads, each job uses a copy of this object, which only later jobs of the same
    thread reuse. An `AsyncWorker` starts a thread for each job, so it reuses no copy. A copy has
    its own attributes, and its own lists, dicts and sets, also nested ones. Other objects from
    `__init__`, and the attributes of the class, are shared. A task that returns an awaitable or a
    generator fails.

    The payload has each argument under its parameter's name, and a result has the key `result`,
    except a JSON result with `atomic_ack` that cannot be mistaken for that form. UUIDs,
    decimals, dates, times and bytes are stored as strings, with their types under `$types`.
    Django's lazy strings become strings. Other types that JSON lacks raise EncodeError, for a
    result only when it is read. A typed task of the same name can run a job without `$types`, but
    ignores `expires` and the retry state.
    """

    _positional: list[str]
    _registered: dict[typed.Tasks, typed.Task[..., Any, Any]]
    _definition: dict[str, Any]
    """The attributes that the decorator adds to the base class."""
    _default_base: type[Task] | None
    """The base class that the task has from its `App`. None if the decorator has `base=`."""
    _own_tasks: typed.Tasks | None = None
    """The registry of the task's `App`. A shared task has none."""

    def __repr__(self) -> str:
        return f"<Task {self.name}>"

    def delay(self, /, *args: Any, **kwargs: Any) -> result.AsyncResult:
        """Enqueue a call. The job commits at once, or with Django's `atomic()` block."""
        return self.apply_async(args, kwargs)

    def apply_async(
        self,
        args: Sequence[Any] | None = None,
        kwargs: Mapping[str, Any] | None = None,
        task_id: str | UUID | None = None,
        **options: Any,
    ) -> result.AsyncResult:
        """Like `delay`, with `countdown`, `eta`, `expires`, `queue`, `headers` or `ignore_result`.

        A time may be an ISO 8601 string, and is in UTC if it has no zone. A job that starts after
        `expires` is dead and REVOKED, also after a redrive. The headers `task` and `celery` are
        reserved. Raises InvalidArgument if a stored job of the queue already has `task_id`.
        """
        handle = self.AsyncResult(task_id or uuid4())
        task, rest, named = self._call(args or (), kwargs or {}, handle.id, **options)
        with _job.eager_outcomes() as outcomes:
            if _django.owns(self._tasks()):
                handle._job = _django.enqueue(task, rest, named)
            else:
                # The caller may never commit the default connection again.
                handle._job = task.using(autocommit=True).enqueue(*rest, **named)
        if handle._job.outcome != "inserted":
            raise InvalidArgument(
                f"task_id {handle.id} already belongs to job {handle._job.job_id}",
                hint="Use a new id. To skip duplicates, use a typed task's dedup_key.",
            )
        handle._is_ignored = self._ignores(options.get("ignore_result"))
        if handle._is_ignored and handle._job.job_id in outcomes:
            # Tests read the outcome of an eager call even if the job does not store it.
            return result.EagerResult(handle.id, *outcomes[handle._job.job_id])
        return handle

    def delay_on_commit(self, /, *args: Any, **kwargs: Any) -> None:
        """Call `delay` after Django's commit. Without Django, enqueue on the default connection."""
        if _django.owns(self._tasks()):
            _django.on_commit(lambda: self.delay(*args, **kwargs))
        else:
            task, rest, named = self._call(args, kwargs, str(uuid4()))
            task.enqueue(*rest, **named)

    def prepare(self, /, *args: Any, **kwargs: Any) -> typed.Call:
        """Return a call for `Tasks.schedule`, or for the `children` of a typed task."""
        task, rest, named = self._call(args, kwargs, None)
        return task.prepare(*rest, **named)

    def apply(
        self,
        args: Sequence[Any] | None = None,
        kwargs: Mapping[str, Any] | None = None,
        *,
        task_id: str | None = None,
        retries: int = 0,
        headers: dict[str, Any] | None = None,
        throw: bool = False,
        **options: object,
    ) -> result.AsyncResult:
        """Run the task with its hooks and retries now, without a job or any delay.

        With `throw`, this raises the task's exception.
        """
        _unsupported.reject_options(options)
        task_id = task_id or str(uuid4())
        request = Request(task_id, self.name, args or (), dict(kwargs or {}), retries, headers)
        request.called_directly, request.is_eager = False, True
        try:
            while isinstance(outcome := self._run_once(request, throw=throw), NextRun):
                request = replace(request, args=outcome.args, kwargs=outcome.kwargs, next_run=None)
                request.retries += 1
                request.retry_limit = None
        except Ignore:
            return result.EagerResult(task_id, None, "IGNORED")
        except Exception as error:
            if throw:
                raise
            return result.EagerResult(task_id, error, "FAILURE")
        return result.EagerResult(task_id, outcome, "SUCCESS")

    def AsyncResult(self, task_id: str | UUID) -> result.AsyncResult:  # noqa: N802
        """Return the handle for an id."""
        handle = result.AsyncResult(task_id)
        handle._tasks = self._tasks()
        return handle

    def _copy(self) -> Self:
        twin = super()._copy()
        twin._registered, twin._direct_request = self._registered, Request()
        return twin

    def _register(self, tasks: typed.Tasks) -> None:
        if tasks not in self._registered:
            self._registered[tasks] = _job.register(self, tasks)

    def _tasks(self) -> typed.Tasks:
        return self._own_tasks or _current.require()

    def _ignores(self, ignore_result: bool | None) -> bool:
        return self.ignore_result if ignore_result is None else ignore_result

    def _call(
        self,
        args: Sequence[Any],
        kwargs: Mapping[str, Any],
        task_id: str | None,
        *,
        countdown: float | None = None,
        eta: datetime | str | None = None,
        expires: float | datetime | str | None = None,
        queue: str | None = None,
        headers: Mapping[str, Any] | None = None,
        ignore_result: bool | None = None,
        **others: object,
    ) -> tuple[typed.Task[..., Any, Any], list[Any], dict[str, Any]]:
        """Translate a call into a typed task with options, and its arguments."""
        _unsupported.reject_options(others)
        if not isinstance(args, list | tuple):
            raise TypeError(f"args must be a list or tuple, not {type(args).__name__}")
        if _stored.KEY in (headers or {}):
            raise InvalidArgument(f"the header {_stored.KEY} is reserved")
        self._signature.bind(*args, **kwargs)
        tasks = self._tasks()
        if queue and queue not in tasks.queues:
            warnings.warn(
                f"no task has the queue {queue}, so workers do not create or serve it by default;"
                f" write App(tasks, queues=[{queue!r}])",
                stacklevel=3,
            )

        payload, positional = _stored.encode_call(self._positional, args, kwargs)
        expires = self.expires if expires is None else expires
        # A decorator may consume arguments, so a worker checks only a call that has fitted here.
        fits_inner = self._inner_signature and not self._misfit(args, kwargs, inner=True)
        own = {
            "id": task_id,
            "positional": positional or None,
            "expires": expires if isinstance(expires, int | float | None) else str(aware(expires)),
            "ignore_result": ignore_result,
            "fits_inner": fits_inner or None,
        }
        own = {key: one for key, one in own.items() if one is not None}
        task = self._registered[tasks]
        task = task.using(
            queue=queue or task.queue,
            external_id=task_id,
            delay=delay_until(countdown) if countdown else None,
            run_at=aware(eta) if eta and not countdown else None,
            keep_done=None if self._ignores(ignore_result) else KEEP_RESULT,
            headers=_json.encode({**(headers or {}), _stored.KEY: own}),
        )
        return task, payload.pop(_stored.REST, []), payload


for _name in _unsupported.METHODS:
    setattr(Task, _name, _unsupported.method(_name))
