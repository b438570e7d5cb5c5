"""Converts a handler's return value or exception into settlements, and those into outcomes."""

from __future__ import annotations

import inspect
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import Literal, TypeAlias

from ..._db._json import NULL, dumps
from ..._db._statements import JsonText
from ...client._limit import limit_names
from ...errors import HandlerTimeout
from ...models import Unreadable
from ._claim import END, HELD, SETTLING, Event
from ._consumers import AnyConsumer, BatchConsumer
from ._error_text import Description, describe, describe_reason, type_name
from ._held_job import HeldJob, is_last_attempt, is_suspended
from ._outcomes import (
    AbandonLease,
    DeadLetter,
    JobWaiting,
    LimitPause,
    Pause,
    PauseGroup,
    PauseLimit,
    Postponed,
    RecordedRetry,
    Retry,
    Snooze,
    StepFailed,
    UnknownTask,
    checked_delay,
    checked_limit_pause,
    checked_pause,
    consists_of,
    deciding_member,
    members,
    pause_as_delay,
)
from ._results import ACKED_WITHOUT_RESULT, encode_result, log_dropped_result

Verb: TypeAlias = Literal["ack", "retry", "dead_letter", "release", "abandon"]

NOT_COMMITTED = "the handler's ack was not committed"
OVERDUE = "max_run_time exceeded"
NOT_CALLED_AGAIN = (
    "Step {} was not called again, because the handler went on after its failure in an earlier run."
    " To handle a step's failure, pass max_attempts and catch StepFailed."
)

_REJECTIONS = {"lost": Event.RESPONSE_LOST, "gone": Event.RESPONSE_GONE}


@dataclass(slots=True, eq=False)
class Settlement:
    """The call that ends a claim."""

    job: HeldJob
    verb: Verb
    error: str | None = None
    delay: timedelta | None = None
    result: JsonText | None = None
    keep_done: timedelta | None = None
    exception_class: str | None = None
    """The import path of the exception's class."""
    logged: str | None = None
    """The outcome that was logged when the handler failed."""
    pause: Pause | LimitPause | None = None
    """The pause of the job's group or of named limits, until it has been sent."""
    is_retry: bool = False
    """Whether a release follows a failure: `error`, or one that the handler has recorded."""
    is_postponed: bool = False
    """Whether a release leaves the job to another worker. The database may fail it instead."""
    drops_result: bool = False
    """Whether the handler has returned a value after an ack to which it gave no result."""
    frames: str | None = None
    """The frames of an exception that is not logged yet. A child sends them without `failure`."""
    failure: tuple[BaseException, Description] | None = None
    """The handler's exception, until it has been logged."""
    in_doubt: bool = False
    """True if it was sent without a response, so that it may have been committed."""
    rejections: int = 0
    is_crash: bool = False
    """Whether the job has killed its child process."""
    is_unstarted: bool = False
    """Whether a release returns the job near the front of its queue, because it has not started."""

    @property
    def action(self) -> str:
        """The action in `settle_and_claim`."""
        if self.verb == "release" and self.is_postponed:
            return "postpone"
        if self.is_unstarted:
            return "unclaim"
        return "crash" if self.is_crash and self.verb == "retry" else self.verb

    @property
    def error_details(self) -> JsonText | None:
        """The details to store with the error."""
        path = self.exception_class
        return None if path is None else JsonText(dumps({"exception": path}))

    @property
    def resent(self) -> bool:
        """Whether a stale lease means that an earlier call has applied this settlement."""
        claim = self.job._claim
        if not self.in_doubt or claim.may_be_acked:
            return False
        if claim.expired_in is None:
            return True
        # Only a call before the expiry can have succeeded. The database cannot tell a release or
        # a retry from an expiry, and would confirm each of them.
        return claim.expired_in is SETTLING and self.verb not in ("release", "retry")


def from_result(consumer: AnyConsumer, jobs: Sequence[HeldJob], result: object) -> list[Settlement]:
    """Return the settlements for a handler that returned `result`."""
    if not isinstance(consumer, BatchConsumer):
        return [_from_value(consumer, jobs[0], result)]
    if result is None:
        return [_succeeded(job, None) for job in jobs]
    if not isinstance(result, list | tuple) or len(result) != len(jobs):
        found = len(result) if isinstance(result, list) else type(result).__name__
        error = TypeError(f"a batch handler must return None or {len(jobs)} results, not {found}")
        return from_exception(consumer, jobs, error)
    return [_from_value(consumer, job, one) for job, one in zip(jobs, result, strict=True)]


def from_exception(
    consumer: AnyConsumer, jobs: Iterable[HeldJob], error: BaseException
) -> list[Settlement]:
    """Return the settlements for a handler that raised `error`."""
    # Format the traceback once for a batch. Only these facts make a job's settlement differ.
    known: dict[tuple[object, ...], Settlement] = {}
    settlements = []
    for job in jobs:
        kind = job._claim.outcome, job.group_key is None, job._state.steps, job._state.replayed
        if kind not in known:
            known[kind] = _classify_safely(consumer, job, error)
        settlements.append(replace(known[kind], job=job))
    return settlements


def from_unreadable(job: HeldJob) -> Settlement:
    """Return the retry of a job whose payload or headers could not be decoded."""
    name = "payload" if type(job.payload) is Unreadable else "headers"
    error = getattr(job, name).error
    settlement = _failed(job, "retry", error, describe(error))
    settlement.error = f"cannot decode the {name}\n{settlement.error}"
    return settlement


def from_timeout(consumer: AnyConsumer, job: HeldJob) -> Settlement:
    """Return the settlement for a handler that exceeded its timeout."""
    timeout = consumer._for_job(job).timeout
    assert timeout is not None
    error = HandlerTimeout(f"the handler timed out after {timeout.total_seconds():g} s")
    return _classify_safely(consumer, job, error)


def released(jobs: Iterable[HeldJob]) -> list[Settlement]:
    """Return settlements that release the jobs without using an attempt."""
    return [Settlement(job, "release") for job in jobs]


def unclaimed(jobs: Iterable[HeldJob]) -> list[Settlement]:
    """Like `released`, for jobs that no handler has received. They keep their place, nearly."""
    return [Settlement(job, "release", is_unstarted=True) for job in jobs]


def conclude(settlement: Settlement, response: str) -> str | None:
    """End the claim, and return its outcome: acked, retried, dead, released, cancelled or lost.

    Return None if a rejected renewal has already ended it.
    """
    job = settlement.job
    is_checking_ack = response == "lost" and settlement.error == NOT_COMMITTED
    if is_checking_ack and job._claim.is_requeued_by_ack(time.monotonic()):
        response = "gone"
    if not job._claim.apply(_REJECTIONS.get(response, END)):
        return job._claim.outcome
    if response == "acked":
        return response
    if job._claim.outcome:
        return job._claim.outcome  # whatever the worker has sent afterwards
    if response == ACKED_WITHOUT_RESULT:
        log_dropped_result(job, "too large")
        return "acked"
    if response == "retried" and settlement.in_doubt and is_last_attempt(job):
        return "dead"  # the response to a resent retry
    return "lost" if response == "gone" else response


def is_success(result: object) -> bool:
    """Return whether a handler that has returned this value has done its work."""
    return not (
        isinstance(result, BaseException | type)
        or inspect.isgenerator(result)
        or inspect.isawaitable(result)
    )


def is_fatal(job: HeldJob, error: BaseException) -> bool:
    """Return whether an ordinary exception dead-letters the job, apart from `dead_letter_on`."""
    steps = job._state.steps
    repeats = steps is not None and any(error is one for one in steps.permanent)
    outside_step = isinstance(error, StepFailed) and error.step is None
    return repeats or outside_step or not job._state.retries


def _from_value(consumer: AnyConsumer, job: HeldJob, result: object) -> Settlement:
    if result is None:
        return _succeeded(job, consumer._result_for_none(job))
    if isinstance(result, BaseException):
        return _classify_safely(consumer, job, result)
    if not is_success(result):
        # The work was not done: the handler lacks a `raise` or an `await`, or is a generator.
        found = result.__name__ if isinstance(result, type) else type(result).__name__
        error = TypeError(f"the handler returned {found}, which is not a valid result")
        return _classify_safely(consumer, job, error)
    return _succeeded(job, result)


def _succeeded(job: HeldJob, result: object) -> Settlement:
    claim = job._claim
    if job._state.stopped_between_steps:
        return Settlement(job, "release", delay=job._state.step_delay)
    if claim.state is HELD or not (claim.is_released or claim.may_be_acked):
        text = None if result is None else encode_result(job, result)
        return Settlement(job, "ack", None, None, text, job._state.keep_done)
    if claim.is_released:
        return Settlement(job, "release", "the handler caught JobWaiting and returned")
    drops_result = result is not None and result is not NULL and not job._state.gave_result
    if claim.is_acked:
        return Settlement(job, "ack", drops_result=drops_result)
    # If the handler did commit its ack, this retry returns `gone`, which counts as acked.
    return Settlement(job, "retry", NOT_COMMITTED, drops_result=drops_result)


def _classify_safely(consumer: AnyConsumer, job: HeldJob, error: BaseException) -> Settlement:
    try:
        return _classify(consumer, job, error)
    except BaseException as secondary:
        # Any attribute of a user-defined exception can itself raise.
        reason = f"{type_name(error)} (inspecting it raised {type_name(secondary)})"
        return Settlement(job, "retry", reason)


def _classify(consumer: AnyConsumer, job: HeldJob, error: BaseException) -> Settlement:
    options = consumer._for_job(job)
    if is_suspended(job):
        if consists_of(error, JobWaiting):
            return Settlement(job, "release", delay=job._state.step_delay)
        return _failed(job, "release", error, describe(error), job._state.step_delay)

    def dead_letters(one: BaseException) -> bool:
        listed = options.dead_letter_on
        return isinstance(one, listed) or isinstance(error, listed) or is_fatal(job, one)

    chosen = deciding_member(error, dead_letters)
    if isinstance(chosen, PauseGroup):
        return _paused(job, checked_pause(chosen.duration, chosen.until))
    if isinstance(chosen, PauseLimit):
        # The application may have changed the attributes.
        names, duration = tuple(limit_names(chosen.limits)), checked_limit_pause(chosen.duration)
        pause = LimitPause(names, duration, frozenset([job.queue]))
        return Settlement(job, "ack" if job._claim.is_acked else "release", pause=pause)
    if job._claim.is_acked:
        return _failed(job, "ack", error, describe(error))
    if (requested := _requested(job, error, chosen)) is not None:
        return requested
    if isinstance(chosen, options.dead_letter_on) and len(members(error)) == 1:
        return _failed(job, "dead_letter", chosen, describe(chosen))
    verb: Verb = "dead_letter" if dead_letters(chosen) else "retry"
    return _failed(job, verb, error, describe(error))


def _requested(job: HeldJob, error: BaseException, chosen: BaseException) -> Settlement | None:
    """Return the settlement that `chosen` asks for, or None if it is an ordinary exception."""

    def failed_with_reason(verb: Verb, delay: timedelta | None = None) -> Settlement:
        if len(members(error)) > 1:
            return _failed(job, verb, error, describe(error), delay)
        return _failed(job, verb, chosen, describe_reason(chosen), delay)

    match chosen:
        case Retry():
            delay = None if chosen.delay is None else checked_delay(chosen.delay)
            return failed_with_reason("retry", delay)
        case DeadLetter():
            return failed_with_reason("dead_letter")
        case Postponed():
            error_text, _, _ = describe_reason(chosen)
            is_retry = not isinstance(chosen, UnknownTask)
            return Settlement(job, "release", error_text, is_retry=is_retry, is_postponed=True)
        case RecordedRetry():
            return Settlement(job, "release", delay=chosen.delay, is_retry=True)
        case Snooze():
            return Settlement(job, "release", delay=checked_delay(chosen.delay))
        case AbandonLease():
            return Settlement(job, "abandon", "the handler abandoned its lease")
    return None


def _paused(job: HeldJob, pause: Pause) -> Settlement:
    verb: Verb = "ack" if job._claim.is_acked else "release"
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
    if replayed := job._state.replayed:
        first, newline, rest = text.partition("\n")
        advice = NOT_CALLED_AGAIN.format(", ".join(map(repr, replayed[:5])))
        text = f"{first}\n{advice}{newline}{rest}"
    return Settlement(job, verb, text, delay, exception_class=path, failure=(error, description))
