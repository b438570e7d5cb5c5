"""How a handler's run ends: what it may raise, and what that means for its job."""

from __future__ import annotations

import inspect
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Literal, TypeAlias

from .._db._json import Unreadable
from ._consumers import AnyConsumer, BatchConsumer
from ._error_text import error_text, reason_text, type_name
from ._jobs import HeldJob

Verb: TypeAlias = Literal["ack", "retry", "dead_letter", "release"]

MAX_DELAY = timedelta(milliseconds=9_007_199_254_740)
"""What the schema takes for a duration."""


class Retry(Exception):
    """Raise it in a handler: run the job again after `delay`, or after its backoff."""

    def __init__(self, delay: timedelta | None = None, reason: str = "retry") -> None:
        super().__init__(reason)
        self.delay = None if delay is None else checked_delay(delay)


class DeadLetter(Exception):
    """Raise it in a handler: the job will never succeed; keep it among the dead."""

    def __init__(self, reason: str = "failed") -> None:
        super().__init__(reason)


class Snooze(Exception):
    """Raise it in a handler: not now, but after `delay`; costs no attempt."""

    def __init__(self, delay: timedelta) -> None:
        super().__init__(f"snoozed for {delay}")
        self.delay = checked_delay(delay)


@dataclass(slots=True, eq=False)
class Settlement:
    """How a claim is to end."""

    job: HeldJob
    verb: Verb
    error: str | None = None
    delay: timedelta | None = None
    result: object = None
    response: str | None = None
    in_doubt: bool = False
    """It was sent and no answer came: it may have been carried out."""
    rejections: int = 0

    @property
    def headline(self) -> str:
        """The first line of the error."""
        return (self.error or "").partition("\n")[0]


def from_result(consumer: AnyConsumer, jobs: Sequence[HeldJob], result: object) -> list[Settlement]:
    """The handler has returned."""
    if not isinstance(consumer, BatchConsumer):
        return [_from_value(consumer, jobs[0], result)]
    if result is None:
        return [_acked(job, None) for job in jobs]
    if not isinstance(result, list | tuple) or len(result) != len(jobs):
        found = f"{len(result)} of them" if isinstance(result, list) else type(result).__name__
        error = TypeError(f"a batch handler answers None or {len(jobs)} results, not {found}")
        return from_exception(consumer, jobs, error)
    return [_from_value(consumer, job, one) for job, one in zip(jobs, result, strict=True)]


def _from_value(consumer: AnyConsumer, job: HeldJob, result: object) -> Settlement:
    if result is None:
        return _acked(job, None)
    if isinstance(result, BaseException):
        return _classify_safely(consumer, job, result)
    if isinstance(result, type) or inspect.isgenerator(result) or inspect.isawaitable(result):
        # Nothing of it has run: `raise Retry` forgotten, a yield, an await.
        found = result.__name__ if isinstance(result, type) else type(result).__name__
        return _classify_safely(
            consumer, job, TypeError(f"the handler answered {found}, which is no result")
        )
    return _acked(job, result)


def from_exception(
    consumer: AnyConsumer, jobs: Iterable[HeldJob], error: BaseException
) -> list[Settlement]:
    """The handler has raised: what that means for its jobs."""
    return [_classify_safely(consumer, job, error) for job in jobs]


def from_unreadable(job: HeldJob) -> Settlement | None:
    """How a job ends that no handler can be given: None if it can."""
    for name, value in (("payload", job.payload), ("headers", job.headers)):
        if isinstance(value, Unreadable):
            return Settlement(job, "retry", f"its {name} cannot be read\n{error_text(value.error)}")
    return None


def from_timeout(consumer: AnyConsumer, job: HeldJob) -> Settlement:
    """The handler's time is over."""
    assert consumer.timeout is not None
    seconds = consumer.timeout.total_seconds()
    return _classify_safely(
        consumer, job, TimeoutError(f"the handler was not done after {seconds:g} s")
    )


def released(jobs: Iterable[HeldJob]) -> list[Settlement]:
    """Return settlements that release the jobs without using an attempt."""
    return [Settlement(job, "release") for job in jobs]


def _acked(job: HeldJob, result: object) -> Settlement:
    if job._transaction.committing and not job._transaction.committed:
        # If it was committed this is told `gone`, which counts as done.
        return Settlement(job, "retry", "its ack was not committed")
    return Settlement(job, "ack", result=None if job._transaction.committed else result)


def _classify_safely(consumer: AnyConsumer, job: HeldJob, error: BaseException) -> Settlement:
    try:
        return _classify(consumer, job, error)
    except BaseException as secondary:
        # An exception may be of any class, whose parts raise what they like.
        return Settlement(
            job, "retry", f"{type_name(error)}, which cannot be read: {type_name(secondary)}"
        )


def _classify(consumer: AnyConsumer, job: HeldJob, error: BaseException) -> Settlement:
    if job._transaction.committed:
        return Settlement(job, "ack", error=error_text(error))
    match error:
        case Retry():
            delay = None if error.delay is None else checked_delay(error.delay)
            return Settlement(job, "retry", reason_text(error), delay)
        case DeadLetter():
            return Settlement(job, "dead_letter", reason_text(error))
        case Snooze():
            return Settlement(job, "release", delay=checked_delay(error.delay))
    verb: Verb = "dead_letter" if isinstance(error, consumer.dead_letter_on) else "retry"
    return Settlement(job, verb, error_text(error))


def checked_delay(delay: object) -> timedelta:
    """The delay, if the database can take it."""
    if not isinstance(delay, timedelta):
        raise TypeError(f"delay must be timedelta, not {type(delay).__name__}")
    if not timedelta(0) <= delay <= MAX_DELAY:
        raise ValueError("delay must be from 0 to 285 years")
    return delay
