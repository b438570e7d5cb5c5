"""Logs the outcomes of jobs that did not simply succeed."""

from __future__ import annotations

import logging
import traceback
from collections.abc import Iterable
from contextlib import suppress

from .._runtime._log import log_job
from ._held_job import HeldJob, is_last_attempt
from ._settlements import NOT_COMMITTED, Settlement
from ._traceback import from_handler


def log_failures(settlements: Iterable[Settlement]) -> None:
    """Log the expected outcome of each failure, in the handler's process and context."""
    for one in settlements:
        if one.failure is None:
            continue
        # The outcome of a lost job is not the handler's, and that of a sent ack is unknown.
        if one.job.lost or (one.job._claim.may_be_acked and not one.job._claim.is_acked):
            one.frames = _frames(one)
            continue
        expected = _expected_outcome(one)
        # The job must be settled even if a log handler raises SystemExit.
        with suppress(BaseException):
            log_outcome(one, expected)
            one.logged = expected
        one.failure = None


def log_outcome(settlement: Settlement, outcome: str, response: str | None = None) -> None:
    """Log the outcome unless it is an ordinary ack or release, or has already been logged."""
    if outcome == settlement.logged:
        return
    job, reason = settlement.job, (settlement.error or "").partition("\n")[0]
    if outcome == "lost" and settlement.verb == "abandon":
        log_job(logging.WARNING, job, "%s", reason)
        if is_last_attempt(job):
            # The claim or sweep that ends the attempt will not tell any worker about this job.
            log_job(logging.ERROR, job, "will be dead-lettered when its lease expires: %s", reason)
    elif outcome == "lost":
        _log_rejection(settlement, response, reason)
    elif outcome == "dead":
        _log_failure(logging.ERROR, "dead-lettered: %s", settlement, reason)
    elif outcome == "retried":
        _log_failure(logging.WARNING, "will be retried: %s", settlement, reason)
    elif outcome == "cancelled":
        # An earlier record may have announced a retry or a death, and then has the exception.
        message = "cancelled instead, because a newer job has taken its dedup key"
        if reason:
            _log_failure(logging.WARNING, message + ": %s", settlement, reason)
        else:
            log_job(logging.INFO, job, message)
    elif outcome == "released" and reason and job._claim.is_released:
        _log_failure(
            logging.WARNING,
            "the job waits, but its handler did not stop cleanly: %s",
            settlement,
            reason,
        )
    elif outcome == "acked" and settlement.error not in (None, NOT_COMMITTED):
        _log_failure(logging.ERROR, "handler failed after the ack: %s", settlement, reason)


def log_lost_lease(job: HeldJob, is_running: bool) -> None:
    """Log a lease that has expired, or whose renewal the database has rejected."""
    if is_running:
        log_job(logging.WARNING, job, "lease lost while the handler was running")
    else:
        log_job(logging.WARNING, job, "lease lost before the job was settled")


def log_unfinished(job: HeldJob, is_immediate: bool) -> None:
    """Log a job for whose handler a stopping worker no longer waits."""
    message = "the worker stops before the handler has finished"
    if job._claim.is_acked:
        message += "; the job is acked, so the work after the ack is not retried"
    elif job._claim.may_be_acked:
        message += "; if its ack has committed, the work after the ack is not retried"
    elif not is_immediate:
        message += "; the job will run again"
    # Whoever asks for an immediate stop expects interrupted jobs, but not the loss of their work.
    is_expected = is_immediate and not job._claim.may_be_acked
    log_job(logging.INFO if is_expected else logging.WARNING, job, message)


def log_unsettled(settlement: Settlement) -> None:
    """Log a settlement that has no response when the worker stops."""
    # A timeout or a child's crash has no other record before the response.
    reason = (settlement.error or "").partition("\n")[0]
    call = f"{settlement.verb} ({reason})" if reason else settlement.verb
    log_job(logging.WARNING, settlement.job, "not settled, because %s got no response", call)


def _log_rejection(settlement: Settlement, response: str | None, reason: str) -> None:
    job, verb = settlement.job, settlement.verb
    has_expired = job._claim.expired_in is not None
    if has_expired and verb == "release":
        return  # the expiry has its own record, and no outcome of the handler is discarded
    if reason and settlement.logged is None:
        # The database has not stored the failure, such as a timeout, and no other record has it.
        log_job(logging.WARNING, job, "%s returned %s after %s", verb, response, reason)
    elif (verb, response) == ("ack", "gone"):
        log_job(
            logging.WARNING,
            job,
            "ack returned gone: another call has already ended the job,"
            " such as a cancel, another worker's ack or client.ack in the handler",
        )
    else:
        log_job(logging.WARNING, job, "%s returned %s", verb, response)


def _expected_outcome(settlement: Settlement) -> str:
    if settlement.verb == "ack":
        return "acked"
    if settlement.verb == "release":
        return "released"
    is_last = is_last_attempt(settlement.job)
    return "dead" if is_last or settlement.verb == "dead_letter" else "retried"


def _frames(settlement: Settlement) -> str | None:
    """Omit the exception's messages, which a filter may mask only in a record with `exc_info`."""
    if settlement.failure and settlement.exception_class:
        with suppress(BaseException):  # reading source lines can run the application's loaders
            lines = traceback.format_tb(from_handler(settlement.failure[0]))
            return "Traceback (most recent call last):\n" + "".join(lines).rstrip()
    return None


def _log_failure(level: int, message: str, settlement: Settlement, reason: str) -> None:
    """Log a message with the handler's exception. A plain `Retry` needs no traceback."""
    job = settlement.job
    if settlement.failure is not None:
        error, (_, class_path, text) = settlement.failure
        if class_path or level == logging.ERROR:
            exc_info = (type(error), error, from_handler(error))
            log_job(level, job, message, reason, exc_info=exc_info, exc_text=text)
            return
    log_job(level, job, message, reason, exc_text=settlement.frames)
