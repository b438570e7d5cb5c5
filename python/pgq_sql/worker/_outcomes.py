"""What the answer to a settlement means, and who is to know of it."""

from __future__ import annotations

import logging
from collections.abc import Collection, Mapping

from ._log import log_job
from ._settlements import Settlement, Verb

SUCCESS: Mapping[Verb, str] = {
    "ack": "acked",
    "dead_letter": "dead",
    "release": "released",
    "retry": "retried",
}
# What the second sending is told if the first was carried out and only its answer got lost.
ALREADY_APPLIED: Mapping[Verb, Collection[str]] = {
    "ack": {"gone"},
    "dead_letter": {"gone"},
    "release": {"lost", "gone"},
    "retry": {"lost", "gone"},
}


def outcome(settlement: Settlement) -> str:
    """What a settlement counts as: acked, retried, dead, released or lost."""
    response, verb = settlement.response, settlement.verb
    state = settlement.job._transaction
    if state.committed or (state.committing and response == "gone"):
        # Released when the worker stopped, perhaps, but its ack was committed before.
        return "acked"
    if settlement.in_doubt and response in ALREADY_APPLIED[verb]:
        last = verb == "retry" and settlement.job.attempt >= settlement.job.max_attempts
        return SUCCESS["dead_letter" if last else verb]
    return "lost" if response is None or response == "gone" else response


def log_outcome(settlement: Settlement, outcome: str) -> None:
    """Log what somebody should know."""
    job, reason = settlement.job, settlement.headline
    if outcome == "lost":
        log_job(logging.WARNING, job, ": %s before its %s", settlement.response, settlement.verb)
    elif outcome == "dead":
        log_job(logging.ERROR, job, " is dead: %s", reason)
    elif outcome == "retried":
        log_job(logging.WARNING, job, " will run again: %s", reason)
    elif outcome == "acked" and settlement.error is not None:
        log_job(logging.ERROR, job, " failed after its ack: %s", reason)
