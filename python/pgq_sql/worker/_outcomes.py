"""Maps the database's response to a settlement to the outcome that is counted and logged."""

from __future__ import annotations

import logging

from ._handlers._settlements import NOT_COMMITTED, Settlement
from ._runtime._log import log_job


def outcome(settlement: Settlement) -> str:
    """Return the settlement's outcome: acked, retried, dead, released or lost."""
    response = settlement.response
    state = settlement.job._transaction
    if state.committed or (state.committing and response == "gone"):
        # The handler's own transaction acked the job, whatever the worker sent afterwards.
        return "acked"
    if response == "retried" and settlement.job.attempt >= settlement.job.max_attempts:
        return "dead"  # the response to a resent retry
    return "lost" if response is None or response == "gone" else response


def log_outcome(settlement: Settlement, outcome: str) -> None:
    """Log the outcome unless it is an ordinary ack or release."""
    job, reason = settlement.job, settlement.headline
    if outcome == "lost" and settlement.verb == "abandon":
        log_job(logging.WARNING, job, "%s", reason)
    elif outcome == "lost":
        log_job(logging.WARNING, job, "%s returned %s", settlement.verb, settlement.response)
    elif outcome == "dead":
        log_job(logging.ERROR, job, "dead-lettered: %s", reason)
    elif outcome == "retried":
        log_job(logging.WARNING, job, "will be retried: %s", reason)
    elif outcome == "acked" and settlement.error not in (None, NOT_COMMITTED):
        log_job(logging.ERROR, job, "handler failed after the ack: %s", reason)
