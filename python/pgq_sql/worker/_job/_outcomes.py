"""The exceptions with which a handler chooses the outcome of its job, alone or in a group."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, TypeAlias

from ...client._limit import MIN_DURATION, Limit, limit_names

Pause: TypeAlias = timedelta | datetime
"""The duration or the end of a group's pause."""

MAX_DELAY = timedelta(milliseconds=9_007_199_254_740)
"""The longest duration that the schema accepts."""


class Retry(Exception):
    """Raise in a handler to retry the job after `delay`, or after its backoff by default.

    Like `DeadLetter`, it stores a traceback only if it is raised `from` another exception.

    In an exception group, the first of these decides the outcome: `DeadLetter` or `dead_letter_on`,
    `Retry`, any other exception, `AbandonLease`, `PauseLimit`, `PauseGroup`, `Snooze`. Among
    equals, the longest delay applies. The first line of the stored error names the group's causes.
    """

    __module__ = "pgq_sql"

    def __init__(self, delay: timedelta | None = None, reason: str = "retry") -> None:
        super().__init__(reason)
        if isinstance(delay, str):  # the first argument of DeadLetter is the reason
            raise TypeError("delay must be timedelta, not str; for a text, write Retry(reason=...)")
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

    The job keeps its attempt, and its place among the group's jobs of its priority. The worker also
    releases the group's jobs that it has claimed but not started. A longer pause is not shortened.
    A job without a group is snoozed for that time. A batch handler pauses the groups of all its
    jobs.
    """

    __module__ = "pgq_sql"

    def __init__(self, duration: timedelta | None = None, *, until: datetime | None = None) -> None:
        pause = checked_pause(duration, until)
        super().__init__(pause_as_delay(pause))
        self.args = (f"group paused {'for' if until is None else 'until'} {pause}",)
        self.duration, self.until = duration, until


class PauseLimit(Snooze):
    """Raise in a handler to pause one or several named limits for `duration`.

    No queue that uses one of them starts a job until then. The job keeps its attempt, and is
    released after the pause has been committed. This needs only the capability `worker`.

    A job that costs more than a whole limit of its queue does use an attempt, and is retried after
    20 of that limit's intervals. The provider may never accept it, and it fills a whole window.

    A longer pause is not shortened. A duration of zero or less counts as one second, so that it
    neither resumes a limit nor lets one job use it up. The worker logs an error for a limit that
    does not exist, and pauses the others. A job whose queue uses none of the limits is snoozed for
    `duration`.
    """

    __module__ = "pgq_sql"

    def __init__(self, limits: Limit | str | Iterable[Limit | str], duration: timedelta) -> None:
        self.limits = tuple(limit_names([limits] if isinstance(limits, Limit | str) else limits))
        if not self.limits:
            raise ValueError("PauseLimit requires at least one limit")
        self.duration = checked_limit_pause(duration)
        super().__init__(self.duration)
        self.args = (f"limit {', '.join(self.limits)} paused for {self.duration}",)


@dataclass(slots=True)
class LimitPause:
    """The pause of named limits that a settlement carries."""

    names: tuple[str, ...]
    duration: timedelta
    queues: frozenset[str]
    """The queues that are known to be affected. The worker does not claim from them meanwhile."""


class Postponed(Snooze):
    """Snoozes a job that this worker cannot run, and records `reason` as the job's error."""

    def __init__(self, reason: str) -> None:
        super().__init__(timedelta(0))  # the database chooses the delay
        self.args = (reason,)


class UnknownTask(Postponed):
    """Postpones a job whose task this worker lacks. It does not count as retried."""


class RecordedRetry(Snooze):
    """Snoozes a job whose failure `save_retry_state` has recorded. It counts as retried."""


class AbandonLease(Exception):
    """Raise in a handler to leave the job unsettled until its lease expires, as after a crash."""

    __module__ = "pgq_sql"


class StepFailed(Exception):
    """A step has failed for good. If the handler does not catch this, the job is dead-lettered.

    A step's function can raise it to fail at once, even without `max_attempts`. `data` must consist
    of JSON types, so a tuple, an enum or a Decimal raises InvalidJson. In every run, the handler
    receives this class, never a subclass, with the same `step`, `exception` (the name of the
    original class), `message` and `data`.
    """

    __module__ = "pgq_sql"

    step: str | None = None
    """The name of the step."""
    exception: str | None = None
    """The name of the class of the exception that the step's function has raised."""

    def __init__(self, message: str = "failed", data: Any = None) -> None:
        super().__init__(message)
        self.message, self.data = message, data

    def __str__(self) -> str:
        if self.step is None:
            return super().__str__()
        return f"step {self.step!r}: {self.exception}: {self.message}"


class JobWaiting(BaseException):
    """Ends a handler whose job waits, or will retry a step. Do not catch or raise it."""

    __module__ = "pgq_sql"


def members(error: BaseException) -> list[BaseException]:
    """Return the exceptions in a group and in its subgroups, or else the exception itself."""
    found, seen, unread = [], set(), [error]
    while unread:
        one = unread.pop()
        if not isinstance(one, BaseExceptionGroup):
            found.append(one)
        elif id(one) not in seen:
            seen.add(id(one))
            unread += reversed(one.exceptions)
    return found or [error]


def deciding_member(
    error: BaseException, is_fatal: Callable[[BaseException], bool] = lambda _: False
) -> BaseException:
    """Return the member of a group that decides the job's outcome, or else the exception itself.

    `is_fatal` returns whether an ordinary exception dead-letters the job.
    """

    def precedence(one: BaseException) -> tuple[int, timedelta]:
        match one:
            case Retry():
                return 5, one.delay or timedelta(0)
            case DeadLetter():
                return 6, timedelta(0)
            case PauseLimit():
                return 2, one.delay
            case PauseGroup():
                return 1, one.delay
            case Snooze():
                return 0, one.delay
            case AbandonLease():
                return 3, timedelta(0)
        return 6 if is_fatal(one) else 4, timedelta(0)

    if not isinstance(error, BaseExceptionGroup):
        return error
    return max(members(error), key=precedence)


def consists_of(error: BaseException, *kinds: type[BaseException]) -> bool:
    """Return whether an exception is of these kinds, or is a group that contains nothing else."""
    return all(isinstance(one, kinds) for one in members(error))


def checked_delay(delay: object, name: str = "delay") -> timedelta:
    """Return `delay` after checking its type and range."""
    if not isinstance(delay, timedelta):
        raise TypeError(f"{name} must be timedelta, not {type(delay).__name__}")
    if not timedelta(0) <= delay <= MAX_DELAY:
        raise ValueError(f"{name} must be from 0 to 285 years, not {delay}")
    return delay


def checked_pause(duration: object, until: object) -> Pause:
    """Return the one of the two arguments that is given, after checking it."""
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


def checked_limit_pause(duration: object) -> timedelta:
    """Return the duration of a limit's pause. It is never zero, which would resume the limit."""
    if isinstance(duration, timedelta):
        duration = max(duration, MIN_DURATION) if duration > timedelta(0) else timedelta(seconds=1)
    return checked_delay(duration, "duration")


def pause_as_delay(pause: Pause) -> timedelta:
    """Return the time from now to the end of a pause."""
    return pause if isinstance(pause, timedelta) else max(pause - datetime.now(UTC), timedelta(0))
