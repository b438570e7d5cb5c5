"""Replaces `settle_and_claim` on schema release 0001, which lacks that function."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence

import psycopg

from ...client._internal import Row
from .._handlers._settlements import ACKED_WITHOUT_RESULT, Settlement
from .._runtime._log import log_job
from ._requests import ClaimRequest, json_bytes

# The outcome of a resent call whose first attempt was committed, by verb and response.
RESENT = {
    ("ack", "gone"): "acked",
    ("dead_letter", "gone"): "dead",
    ("release", "gone"): "released",
    ("release", "lost"): "released",
    ("retry", "gone"): "retried",
    ("retry", "lost"): "retried",
}

Call = Callable[..., psycopg.Cursor[Row]]


def settle_and_claim_separately(
    call: Call,
    store_jobs: Callable[[ClaimRequest, Sequence[Row], int], None],
    worker: str,
    settlements: Sequence[Settlement],
    requests: Sequence[ClaimRequest],
) -> None:
    """Make one call per verb and per claim. Two settle calls in a transaction could deadlock."""
    for one in settlements:
        if one.verb == "ack" and one.job._transaction.keep_done is not None:
            log_job(logging.ERROR, one.job, "keep_for() ignored: it requires schema release 0002")
    for verb in ("retry", "dead_letter", "release", "ack"):
        if group := [one for one in settlements if one.verb == verb]:
            _settle(call, verb, group)
    for request in requests:
        function = "claim_group" if request.poller.consumer.by_group else "claim"
        for _ in range(request.calls):
            cursor = call([], function, queue=request.poller.name, worker=worker, n=request.limit)
            store_jobs(request, cursor.fetchall(), json_bytes(cursor))


def _settle(call: Call, verb: str, group: Sequence[Settlement], acked: str = "acked") -> None:
    rows = call(
        group,
        f"{verb}_many",
        errors=[one.error for one in group] if verb in ("retry", "dead_letter") else None,
        delays=[one.delay for one in group] if verb in ("retry", "release") else None,
    ).fetchall()
    for one, (_, _, response) in zip(group, rows, strict=True):
        if response == "result too large":
            one.result = None
        elif response == "acked":
            one.response = acked
        else:
            one.response = RESENT.get((verb, response), response) if one.resent else response
    if oversized := [one for one in group if one.response is None]:
        _settle(call, verb, oversized, ACKED_WITHOUT_RESULT)
