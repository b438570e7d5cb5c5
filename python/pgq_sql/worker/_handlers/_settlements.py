"""Converts a handler's return value or exception into settlements, and those into outcomes."""

from __future__ import annotations

import inspect
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Literal, TypeAlias

from ..._db._json import dumps
from ..._db._statements import JsonText
from ...models import Unreadable
from .._job._held_job import (
    ACK_COMMITTED,
    MAX_DELAY,
    NO_ACK,
    NO_RELEASE,
    RELEASED,
    HeldJob,
    checked_delay,
    is_wait,
)
from ._consumers import AnyConsumer, BatchConsumer
from ._error_text import Description, describe, describe_reason, type_name

Verb: TypeAlias = Literal["ack", "retry", "dead_letter", "release", "abandon"]
Pause: TypeAlias = timedelta | datetime
"""The duration or the end of a group's pause."""

ACKED_WITHOUT_RESULT = "acked without result"
NOT_COMMITTED = "the handler's ack was not committed"


class Retry(Exception):
    """Raise in a handler to retry the job after `delay`, or after its backoff by default."""

    __module__ = "pgq_sql"

    def __init__(self, delay: timedelta | None = None, reason: str = "retry") -> None:
        super().__init__(reason)
        self.delay = None if delay is None else checked_delay(delay)


class DeadLetter(Exception):
    """Raise in a handler to dead-letter the job without further attempts."""

    __module__ = "pgq_sql"

    def __init__(self, reason: str = "failed") -> None:
        super().__init__(reason)


class Snooze(Exception):
    """Raise in a handler to run the job again after `delay` without using an attempt."""

    __module__ = "pgq_sql"

    def __init__(self, delay: timedelta) -> None:
        super().__init__(f"snoozed for {delay}")
        self.delay = checked_delay(delay)


class PauseGroup(Snooze):
    """Raise in a handler to pause the job's group for `duration`, or until the time `until`.

    The job keeps its attempt and its place in the group. The worker also releases the group's jobs
    that it has claimed but not started. A longer pause is not shortened. A job without a group is
    snoozed for that time. Requires schema release 0003.
    """

    __module__ = "pgq_sql"

    def __init__(self, duration: timedelta | None = None, *, until: datetime | None = None) -> None:
        pause = _checked_pause(duration, until)
        super().__init__(pause_as_delay(pause))
        self.args = (f"group paused {'for' if until is None else 'until'} {pause}",)
        self.duration, self.until = duration, until


def _checked_pause(duration: object, until: object) -> Pause:
    if (duration is None) == (until is None):
        raise TypeError("PauseGroup requires exactly one of duration and until")
    if until is None:
        return checked_delay(duration, "duration")
    if not isinstance(until, datetime):
        raise TypeError(f"until must be datetime, not {type(until).__name__}")
    if until.utcoffset() is None:
        raise ValueError("until must have a time zone")
    if abs(until - datetime.now(UTC)) > MAX_DELAY:
        raise ValueError(f"until must be within 285 years from now, not {until}")
    return until.astimezone(UTC)


def pause_as_delay(pause: Pause) -> timedelta:
    """Return the time from now to the end of a pause."""
    return pause if isinstance(pause, timedelta) else max(pause - datetime.now(UTC), timedelta(0))


class UnknownTask(Snooze):
    """Snoozes a job and tells the database that this worker lacks its task, for `doctor`."""


class AbandonLease(Exception):
    """Raise in a handler to leave the job unsettled until its lease expires, as after a crash."""

    __module__ = "pgq_sql"


@dataclass(slots=True, eq=False)
class Settlement:
    """The call that ends a claim, and the database's response to it."""

    job: HeldJob
    verb: Verb
    error: str | None = None
    delay: timedelta | None = None
    result: object = None
    exception_class: str | None = None
    """The import path of the exception's class."""
    logged: str | None = None
    """The outcome that was logged when the handler failed."""
    pause: Pause | None = None
    """The pause of the job's group, until it has been sent."""
    failure: tuple[BaseException, Description] | None = None
    """The handler's exception, until it has been logged."""
    response: str | None = None
    in_doubt: bool = False
    """True if it was sent without a response, so that it may have been committed."""
    rejections: int = 0

    @property
    def error_details(self) -> JsonText | None:
        """The details to store with the error."""
        path = self.exception_class
        return None if path is None else JsonText(dumps({"exception": path}))

    @property
    def resent(self) -> bool:
        """Whether an earlier call may have settled the job, and its handler cannot have."""
        return self.in_doubt and self.job._transaction.ack is NO_ACK


def from_result(consumer: AnyConsumer, jobs: Sequence[HeldJob], result: object) -> list[Settlement]:
    """Return the settlements for a handler that returned `result`."""
    if not isinstance(consumer, BatchConsumer):
        return [_from_value(consumer, jobs[0], result)]
    if result is None:
        return [_acked(job, None) for job in jobs]
    if not isinstance(result, list | tuple) or len(result) != len(jobs):
        found = len(result) if isinstance(result, list) else type(result).__name__
        error = TypeError(f"a batch handler must return None or {len(jobs)} results, not {found}")
        return from_exception(consumer, jobs, error)
    return [_from_value(consumer, job, one) for job, one in zip(jobs, result, strict=True)]


def _from_value(consumer: AnyConsumer, job: HeldJob, result: object) -> Settlement:
    if result is None:
        return _acked(job, consumer._result_for_none(job))
    if isinstance(result, BaseException):
        return _classify_safely(consumer, job, result)
    if isinstance(result, type) or inspect.isgenerator(result) or inspect.isawaitable(result):
        # The work was not done: the handler lacks a `raise` or an `await`, or is a generator.
        found = result.__name__ if isinstance(result, type) else type(result).__name__
        return _classify_safely(
            consumer, job, TypeError(f"the handler returned {found}, which is not a valid result")
        )
    return _acked(job, result)


def from_exception(
    consumer: AnyConsumer, jobs: Iterable[HeldJob], error: BaseException
) -> list[Settlement]:
    """Return the settlements for a handler that raised `error`."""
    # Format the traceback once for a batch. Only these facts make a job's settlement differ.
    known: dict[tuple[bool, ...], Settlement] = {}
    settlements = []
    for job in jobs:
        acked = job._transaction.ack is ACK_COMMITTED
        kind = acked, job.group_key is None, is_permanent(job, error)
        if kind not in known:
            known[kind] = _classify_safely(consumer, job, error)
        settlements.append(replace(known[kind], job=job))
    return settlements


def from_unreadable(job: HeldJob) -> Settlement | None:
    """Return a retry if the job's payload or headers could not be decoded, otherwise None."""
    if Unreadable not in (type(job.payload), type(job.headers)):
        return None
    name = "payload" if type(job.payload) is Unreadable else "headers"
    error = getattr(job, name).error
    settlement = _failed(job, "retry", error, describe(error))
    settlement.error = f"cannot decode the {name}\n{settlement.error}"
    return settlement


def from_timeout(consumer: AnyConsumer, job: HeldJob) -> Settlement:
    """Return the settlement for a handler that exceeded its timeout."""
    timeout = consumer._for_job(job).timeout
    assert timeout is not None
    seconds = timeout.total_seconds()
    return _classify_safely(
        consumer, job, TimeoutError(f"the handler timed out after {seconds:g} s")
    )


def released(jobs: Iterable[HeldJob]) -> list[Settlement]:
    """Return settlements that release the jobs without using an attempt."""
    return [Settlement(job, "release") for job in jobs]


def _acked(job: HeldJob, result: object) -> Settlement:
    if job._transaction.release is RELEASED:
        return Settlement(job, "release", "the handler caught JobWaiting and returned")
    if (ack := job._transaction.ack) is NO_ACK:
        return Settlement(job, "ack", result=result)
    if ack is ACK_COMMITTED:
        return Settlement(job, "ack")
    # If the handler did commit its ack, this retry returns `gone`, which counts as acked.
    return Settlement(job, "retry", NOT_COMMITTED)


def _classify_safely(consumer: AnyConsumer, job: HeldJob, error: BaseException) -> Settlement:
    try:
        return _classify(consumer, job, error)
    except BaseException as secondary:
        # Any attribute of a user-defined exception can itself raise.
        return Settlement(
            job, "retry", f"{type_name(error)} (inspecting it raised {type_name(secondary)})"
        )


def _classify(consumer: AnyConsumer, job: HeldJob, error: BaseException) -> Settlement:
    options = consumer._for_job(job)
    package = _package_of(getattr(options, "handler", None))
    if job._transaction.release is RELEASED:
        if is_wait(error):
            return Settlement(job, "release")
        return _failed(job, "release", error, describe(error, package))
    if isinstance(error, PauseGroup):
        return _paused(job, _checked_pause(error.duration, error.until))
    if job._transaction.ack is ACK_COMMITTED:
        return _failed(job, "ack", error, describe(error, package))
    match error:
        case Retry():
            delay = None if error.delay is None else checked_delay(error.delay)
            return _failed(job, "retry", error, describe_reason(error, package), delay)
        case DeadLetter():
            return _failed(job, "dead_letter", error, describe_reason(error, package))
        case Snooze():
            reason = "unknown task" if isinstance(error, UnknownTask) else None
            return Settlement(job, "release", reason, checked_delay(error.delay))
        case AbandonLease():
            return Settlement(job, "abandon", "the handler abandoned its lease")
    retried = job._transaction.retries and not isinstance(error, options.dead_letter_on)
    verb: Verb = "retry" if retried and not is_permanent(job, error) else "dead_letter"
    return _failed(job, verb, error, describe(error, package))


def is_permanent(job: HeldJob, error: BaseException) -> bool:
    """Return whether one of the job's steps or waits raised an error that a retry would repeat."""
    if (steps := job._transaction.steps) is None:
        return False
    if isinstance(error, BaseExceptionGroup):
        return any(is_permanent(job, one) for one in error.exceptions)
    return any(error is one for one in steps.permanent)


def _paused(job: HeldJob, pause: Pause) -> Settlement:
    verb: Verb = "ack" if job._transaction.ack is ACK_COMMITTED else "release"
    if job.group_key is not None:
        # The job gets no delay of its own, so that `resume_group` lets it start at once.
        return Settlement(job, verb, pause=pause)
    return Settlement(job, verb, delay=pause_as_delay(pause) if verb == "release" else None)


def _failed(
    job: HeldJob,
    verb: Verb,
    error: BaseException,
    description: Description,
    delay: timedelta | None = None,
) -> Settlement:
    text, path, _ = description
    return Settlement(job, verb, text, delay, exception_class=path, failure=(error, description))


def _package_of(handler: object) -> str:
    function = handler.func if isinstance(handler, partial) else handler
    return str(getattr(function, "__module__", None)).partition(".")[0]


def outcome(settlement: Settlement) -> str:
    """Return the settlement's outcome: acked, retried, dead, released or lost."""
    response = settlement.response
    ack = settlement.job._transaction.ack
    if ack is not NO_ACK and (ack is ACK_COMMITTED or response == "gone"):
        # The handler's own transaction acked the job, whatever the worker sent afterwards.
        return "acked"
    if response == "lost" and settlement.job._transaction.release is not NO_RELEASE:
        return "released"  # by a call of `wait_for` whose response the handler did not receive
    if response == "retried" and settlement.job.attempt >= settlement.job.max_attempts:
        return "dead"  # the response to a resent retry
    return "lost" if response is None or response == "gone" else response
