"""Settles and claims without `settle_and_claim`."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from itertools import starmap

from .._core._claims import Claimer, settled_jobs
from .._core._messages import Poll, Reply
from .._core._session import Session
from .._job._results import ACKED_WITHOUT_RESULT
from .._job._settlements import Settlement
from .._runtime._log import log_job

UNSIZED_PREFETCH = 100
"""The number of calls to claim ahead if the server cannot limit the bytes of a claim."""

# The outcome of a resent call whose first attempt was committed, by verb and response.
RESENT = {
    ("ack", "gone"): "acked",
    ("dead_letter", "gone"): "dead",
    ("release", "gone"): "released",
    ("release", "lost"): "released",
    ("retry", "gone"): "retried",
    ("retry", "lost"): "retried",
}


def limit_prefetch(wanted: int, slots: int) -> int:
    """Return the number of handler calls to claim, because `claim` has no limit on bytes."""
    return min(wanted, slots + UNSIZED_PREFETCH)


def separate_calls(
    session: Session,
    claimer: Claimer,
    settlements: Sequence[Settlement],
    polls: Sequence[Poll],
    lock_timeout: float,
    reply: Reply,
) -> None:
    """Make one call per verb and per claim. Two settle calls in a transaction could deadlock.

    This serves schema release 0001, and roles whose hand-made grants lack the newer functions.
    """

    def settle(verb: str, group: Sequence[Settlement], acked: str = "acked") -> None:
        rows = session.call(
            f"{verb}_many",
            lock_timeout,
            errors=[one.error for one in group] if verb in ("retry", "dead_letter") else None,
            delays=[one.delay for one in group] if verb in ("retry", "release") else None,
            **settled_jobs(group),
        )
        oversized = []
        for one, (_, _, response) in zip(group, rows, strict=True):
            if response == "result too large":
                one.result = None
                oversized.append(one)
            elif one.resent and (verb, response) in RESENT:
                reply.responses[one] = RESENT[verb, response]
            else:
                reply.responses[one] = acked if response == "acked" else response
        if oversized:
            settle(verb, oversized, ACKED_WITHOUT_RESULT)

    for one in settlements:
        if one.keep_done is not None:
            log_job(logging.ERROR, one.job, "keep_for() ignored: it requires schema release 0002")
    for verb in ("retry", "dead_letter", "release", "ack"):
        if group := [one for one in settlements if one.verb == verb]:
            settle(verb, group)
    for poll in polls:
        request = poll.request
        for _ in range(request.batches):
            rows = session.call(
                "claim_group" if request.consumer.by_group else "claim",
                lock_timeout,
                queue=request.queue,
                worker=claimer.worker,
                n=request.limit,
                visibility_timeout=claimer.lease,
            )
            poll.batches.append(list(starmap(claimer.make_job, rows)))
            poll.size += session.payload_bytes()
