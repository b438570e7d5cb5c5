"""The parts of `wait` that do no I/O."""

from __future__ import annotations

import math
import time
from collections.abc import Iterable
from contextvars import ContextVar
from datetime import timedelta
from typing import Any, Protocol

from ..errors import InvalidArgument, JobCancelled, JobFailed, ResultNotKept, WaitTimeout
from ..models import JobResult

MIN_PAUSE, MAX_PAUSE = 0.005, 0.5


seen_ends: ContextVar[set[int] | None] = ContextVar("pgq_sql.seen_ends", default=None)
"""Collects the jobs whose end the running handler has seen."""


def report_ended(job_ids: Iterable[int]) -> None:
    """Tell the worker, if it has asked, that the caller knows the outcomes of these jobs."""
    if (seen := seen_ends.get()) is not None:
        seen.update(job_ids)


class WaitHook(Protocol):
    """Is called each time a wait finds its job unfinished. True means: poll again at once.

    A hook may have a `timeout_hint`, which becomes the hint of `WaitTimeout`.
    """

    runs_jobs: bool
    """Whether the hook runs jobs itself, as a test does, and so can end an uncommitted job."""

    def polled(self, job_id: int, has_timeout: bool) -> bool: ...

    async def async_polled(self, job_id: int, has_timeout: bool) -> bool: ...


wait_hook: ContextVar[WaitHook] = ContextVar("pgq_sql.wait_hook")
"""The hook of the worker or drain that runs the current handler."""
default_wait_hooks: list[WaitHook] = []
"""The last of these applies in every thread, except in handlers."""


def current_hook() -> WaitHook | None:
    """Return the hook that applies to a wait in this context."""
    return wait_hook.get(None) or next(reversed(default_wait_hooks), None)


class Pauses:
    """Chooses the pause between two polls: a quarter of the time that has passed, within limits."""

    def __init__(self, job_id: int, timeout: float | timedelta | None) -> None:
        if isinstance(timeout, timedelta):
            timeout = timeout.total_seconds()
        if not isinstance(timeout, int | float | None):
            raise TypeError(f"timeout must be a number or timedelta, not {type(timeout).__name__}")
        self._timeout = math.inf if timeout is None else timeout
        if not self._timeout >= 0:
            raise InvalidArgument(f"timeout must be at least 0, got {timeout}")
        self._job_id, self._start = job_id, time.monotonic()

    def next(self) -> float:
        """Return the next pause in seconds, or raise `WaitTimeout`."""
        elapsed = time.monotonic() - self._start
        if elapsed >= self._timeout:
            raise WaitTimeout(
                f"job {self._job_id} did not end within {self._timeout:g} s",
                hint=getattr(current_hook(), "timeout_hint", None),
            )
        return min(max(elapsed / 4, MIN_PAUSE), MAX_PAUSE, self._timeout - elapsed)


def cancellation(job_id: int, cause: str | None) -> JobCancelled:
    """Return the exception for a cancelled job. `cause` is set if `on_dead` cancelled it."""
    message = f"job {job_id} was cancelled"
    if cause:
        message += " because " + cause.partition("\n")[0]
    return JobCancelled(message, job_id=job_id, reason="cancelled", error=cause)


def result_of(job_id: int, found: JobResult | None) -> Any:
    """Return the result of a done job, or raise the exception that explains why there is none."""
    if found is None:
        raise ResultNotKept(
            f"job {job_id} does not exist, or its result was not kept",
            hint="Commit before waiting. A finished job is kept only for its keep_done.",
        )
    if found.state == "live":
        raise ResultNotKept(
            f"the result of job {job_id} will not be kept",
            hint="Raise keep_done above 0 on the job, or on its queue before the enqueue.",
        )
    if found.state == "done":
        return found.result
    if found.state == "cancelled":
        raise cancellation(job_id, found.error)
    headline = (found.error or "").partition("\n")[0]
    # These reasons only name a limit, whereas the error has the cause.
    is_limit = found.reason in ("max attempts exceeded", "max crashes reached")
    reason = None if headline and is_limit else found.reason
    parts = f"job {job_id} is dead", reason, headline
    raise JobFailed(
        ": ".join(filter(None, parts)),
        job_id=job_id,
        reason=found.reason,
        error=found.error,
        letter_id=found.letter_id,
    )
