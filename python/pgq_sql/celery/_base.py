"""The side of a task that runs: its options, its request, its hooks and its retries."""

from __future__ import annotations

import inspect
import random
import sys
from collections.abc import Callable, Mapping, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property, partial
from traceback import format_exception
from typing import Any, NamedTuple

import pgq_sql  # its attributes import the worker on first use

from .._loggers import safe_logger
from . import _unsupported, exceptions
from ._copies import CopiedForJobs
from ._request import JobRun, NextRun, Request, aware, delay_until

log = safe_logger("pgq_sql.worker")

_requests: ContextVar[tuple[tuple[BaseTask, Request], ...]] = ContextVar(__name__, default=())
"""The running tasks of this thread or coroutine. The last is the innermost."""


class _Run(NamedTuple):
    """What the adapter knows of a run. It is not in the request, which a task may copy or dump."""

    request: Request
    job: JobRun | None
    """None in `Task.apply`."""
    outer_error: BaseException | None
    """The exception that the caller of `apply` or of an eager call is handling."""


_runs: dict[int, _Run] = {}
"""The runs of this process, by the identity of their requests."""


@dataclass
class ExceptionInfo:
    """The argument `einfo` of a hook."""

    exception: BaseException

    def __post_init__(self) -> None:
        self.type, self.tb = type(self.exception), self.exception.__traceback__
        self.exc_info = self.type, self.exception, self.tb
        self.traceback = "".join(format_exception(self.exception))

    def __str__(self) -> str:
        return self.traceback


class Options:
    """The options of a task, which its decorator or its base class may set."""

    name: str = ""
    queue: str | None = None
    expires: float | datetime | None = None
    time_limit: float | None = None
    ignore_result: bool = False
    max_retries: int | None = 3
    default_retry_delay: float = 180
    autoretry_for: Sequence[type[BaseException]] = ()
    dont_autoretry_for: Sequence[type[BaseException]] = ()
    retry_kwargs: Mapping[str, Any] = {}
    retry_backoff: float = False
    retry_backoff_max: float = 600
    retry_jitter: bool = True


class BaseTask(Options, CopiedForJobs):
    """Runs a function between hooks. It does not use the database."""

    MaxRetriesExceededError = exceptions.MaxRetriesExceededError
    _function: Callable[..., Any]
    _signature: inspect.Signature
    _inner_signature: inspect.Signature | None
    """The signature of the function behind a decorator that hides it."""

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self.run(*args, **kwargs)

    def run(self, /, *args: Any, **kwargs: Any) -> Any:
        """Call the function, and `retry` if it raises one of `autoretry_for`."""
        try:
            return self._function(*args, **kwargs)
        except tuple(self.autoretry_for) as error:
            outcomes = exceptions.Retry, exceptions.Ignore, pgq_sql.DeadLetter, *postponements()
            if isinstance(error, (*outcomes, *self.dont_autoretry_for)):
                raise
            options = dict(self.retry_kwargs)
            if self.retry_backoff:
                options["countdown"] = self._backoff()
            if self.request.retry_limit is not None:
                # The error may be the one that `retry` has raised at this limit.
                options["max_retries"] = self.request.retry_limit
            raise self.retry(exc=error, **options) from error

    @property
    def request(self) -> Request:
        """The current run, with `id`, `args`, `kwargs`, `retries` and `headers`.

        It also has `task`, `hostname`, `called_directly`, `is_eager`, each header by its name, and
        `routing_key` in `delivery_info`.
        """
        own = [request for task, request in _requests.get() if task is self]
        return own[-1] if own else self._direct_request

    def push_request(self, **attributes: Any) -> None:
        """In a test, give direct calls a request with these attributes, until `pop_request`."""
        request = Request()
        vars(request).update(attributes)
        _requests.set((*_requests.get(), (self, request)))

    def pop_request(self) -> None:
        """Undo the task's latest `push_request`."""
        latest = self.request
        _requests.set(tuple((task, one) for task, one in _requests.get() if one is not latest))

    def retry(
        self,
        args: Sequence[Any] | None = None,
        kwargs: Mapping[str, Any] | None = None,
        exc: BaseException | None = None,
        throw: bool = True,
        eta: datetime | str | None = None,
        countdown: float | None = None,
        max_retries: int | None = None,
        **options: object,
    ) -> exceptions.Retry:
        """Run the job again later, and raise `Retry`, or return it without `throw`.

        If no retry is left, this raises `exc`, or else `MaxRetriesExceededError`. If `exc` is given
        or the task is handling an exception, the run counts as failed and its error is recorded.

        The count and changed arguments are the job's retry state, which a redrive or a restore
        resets. Reading it takes a connection, and arguments above its size limit make the job dead.
        Crashes do not change the count. The worker repeats a blocked save of the state after the
        middleware has returned, so middleware must not settle the job.
        """
        _unsupported.reject_options(options)
        request = self.request
        if request.called_directly:
            raise exc or exceptions.Retry(f"task {self.name} was called directly")
        request.retry_limit = max_retries
        limit = self.max_retries if max_retries is None else max_retries
        if limit is not None and request.retries >= limit:
            raise exc or self.MaxRetriesExceededError(f"task {self.name} has used {limit} retries")
        without_countdown = aware(eta) if eta else self.default_retry_delay
        when = without_countdown if countdown is None else countdown
        delay = delay_until(when)
        retry = exceptions.Retry(f"retry in {delay.total_seconds():g} s", exc, when)
        handled, run = sys.exception(), _runs.get(id(request))
        if (run and handled is run.outer_error) or isinstance(handled, exceptions.Retry):
            handled = None
        request.next_run = NextRun(
            retry,
            delay,
            request.args if args is None else args,
            request.kwargs if kwargs is None else dict(kwargs),
            handled if exc is None else _as_exception(exc),
        )
        if throw:
            raise retry
        return retry

    def update_state(
        self,
        task_id: str | None = None,
        state: str | None = None,
        meta: object = None,
        *args: object,
        **kwargs: object,
    ) -> None:
        """Set the `state` and the `info` that handles show while this run lasts, or after `Ignore`.

        This waits for the database, and stores nothing outside a job. A thread that the task starts
        must pass `task_id`. Raises TypeError if no task with that id runs in this process, and
        EncodeError or PayloadTooLarge for `meta`.
        """
        if args:
            raise TypeError("update_state takes only task_id, state and meta")
        _unsupported.reject_options(kwargs)
        request = self.request
        if task_id is not None and str(task_id) != request.id:
            request = _running_request(str(task_id))
        if not isinstance(state, str | None):
            raise TypeError(f"state must be str, not {type(state).__name__}")
        if job := _job_of(request):
            job.report(state or "STARTED", meta)

    def before_start(self, task_id: Any, args: Any, kwargs: Any) -> None:
        """A hook that precedes each run."""

    def on_success(self, retval: Any, task_id: Any, args: Any, kwargs: Any) -> None:
        """A hook that follows a run that has returned."""

    def on_retry(self, exc: Any, task_id: Any, args: Any, kwargs: Any, einfo: Any) -> None:
        """A hook that follows a run that has called `retry`."""

    def on_failure(self, exc: Any, task_id: Any, args: Any, kwargs: Any, einfo: Any) -> None:
        """A hook that follows the final exception."""

    def after_return(
        self, status: str, retval: Any, task_id: Any, args: Any, kwargs: Any, einfo: Any
    ) -> None:
        """A hook that follows `on_success` and `on_failure`."""

    @cached_property
    def _direct_request(self) -> Request:
        return Request()

    def _misfit(self, args: Sequence[Any], kwargs: Mapping[str, Any], inner: bool) -> str | None:
        """Return why a call does not fit the task, or with `inner` its undecorated function."""
        try:
            self._signature.bind(*args, **kwargs)
            if inner and self._inner_signature:
                # The decorator may supply the missing arguments.
                self._inner_signature.bind_partial(*args, **kwargs)
        except TypeError as error:
            return str(error)
        return None

    def _backoff(self) -> float:
        doubled = max(int(self.retry_backoff), 1) << self.request.retries
        seconds = min(doubled, self.retry_backoff_max)
        return random.randint(0, int(seconds)) if self.retry_jitter else seconds  # noqa: S311

    def _run_once(
        self,
        request: Request,
        job: JobRun | None = None,
        keep: Callable[[Any], None] | None = None,
        throw: bool = False,
    ) -> object:
        """Run the task and its hooks. Return the result, or the `NextRun`.

        `keep` receives the result before the hooks. With `throw`, no hook follows a failure.
        """
        token = _requests.set((*_requests.get(), (self, request)))
        _runs[id(request)] = _Run(request, job, sys.exception())
        try:
            try:
                self.before_start(request.id, request.args, request.kwargs)
                value = self(*request.args, **request.kwargs)
                _require_finished(value)
                # After a call of `retry`, the value is not the job's result.
                if keep and request.next_run is None:
                    keep(value)
            except postponements():
                raise
            except Exception as error:
                if request.next_run is None:
                    if not (throw or isinstance(error, exceptions.Ignore)):
                        _call_hooks(request, partial(self._after_failure, request, error))
                    if request.next_run is None:
                        raise
                    return request.next_run  # a hook has asked for it
                if error is not request.next_run.retry:
                    log.exception("task %s failed after it had asked for a retry", self.name)
            # A call of retry counts even if the task has caught its exception.
            if asked := request.next_run:
                _call_hooks(request, partial(self._after_retry, request, asked.retry))
                return _amended(asked, request)
            _call_hooks(request, partial(self._after_success, request, value))
            return request.next_run or value
        finally:
            del _runs[id(request)]
            _requests.reset(token)

    def _after_failure(self, request: Request, error: Exception) -> None:
        self.on_failure(error, request.id, request.args, request.kwargs, ExceptionInfo(error))
        self.after_return("FAILURE", error, request.id, request.args, request.kwargs, None)

    def _after_retry(self, request: Request, retry: exceptions.Retry) -> None:
        self.on_retry(retry.exc, request.id, request.args, request.kwargs, ExceptionInfo(retry))

    def _after_success(self, request: Request, value: object) -> None:
        self.on_success(value, request.id, request.args, request.kwargs)
        self.after_return("SUCCESS", value, request.id, request.args, request.kwargs, None)


def _require_finished(value: object) -> None:
    """Fail a task whose code has not run, as behind a decorator that lacks `await`."""
    if inspect.isawaitable(value) or inspect.isgenerator(value) or inspect.isasyncgen(value):
        raise TypeError(f"the task returned {type(value).__name__}, whose work has not been done")


def _job_of(request: object) -> JobRun | None:
    """Return the job of a request. A direct call has none, and a test may supply any object."""
    run = _runs.get(id(request))
    return run.job if run else None


def _running_request(task_id: str) -> Request:
    """Return the request of a run, for a thread that its task has started."""
    for run in _runs.copy().values():
        if run.request.id == task_id:
            return run.request
    raise TypeError(f"update_state requires a task that runs in this process: {task_id}")


def _call_hooks(request: Request, hooks: Callable[[], None]) -> None:
    """Call the hooks that follow a run. A hook's `retry(throw=False)` sets `next_run`."""
    if (job := _job_of(request)) and job.has_timed_out():
        return  # the outcome of this run no longer counts
    try:
        hooks()
    except exceptions.Retry:
        # Like any other exception in a hook, this one makes the job dead.
        log.error("a hook of task %s needs retry(throw=False) to retry the job", request.task)
        raise


def _amended(asked: NextRun, request: Request) -> NextRun:
    """Return the task's retry, with whatever a call of `retry` in `on_retry` has changed."""
    later = request.next_run or asked
    return later._replace(
        args=asked.args if later.args is request.args else later.args,
        kwargs=asked.kwargs if later.kwargs is request.kwargs else later.kwargs,
        cause=asked.cause if later.retry.exc is None else later.cause,
    )


def _as_exception(exc: object) -> BaseException:
    """Celery also accepts an exception's class, or any other value, as `exc`."""
    return exc if isinstance(exc, BaseException) else exceptions.Retry(repr(exc))


def postponements() -> tuple[type[Exception], ...]:
    """Return the worker's own exceptions after which a job runs again."""
    return pgq_sql.Retry, pgq_sql.Snooze, pgq_sql.AbandonLease
