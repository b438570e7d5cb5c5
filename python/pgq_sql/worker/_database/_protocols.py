"""Claim requests, the two ways to send them with settlements, and the choice between those."""

from __future__ import annotations

import logging
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import starmap
from typing import ClassVar

import psycopg

from ..._db._conninfo import Connection
from ...client._internal import Row
from .._handlers._consumers import AnyConsumer
from .._handlers._settlements import ACKED_WITHOUT_RESULT, Settlement
from .._job._held_job import HeldJob
from .._runtime._log import log_job
from ._access import DatabaseAccess

PREFETCH_BYTES = 4_000_000
"""Bytes of payloads and headers to claim ahead of the handlers."""
SMALL_CLAIM = 8
"""The number of jobs up to which a claim is not limited by size."""
CLAIM_AGAIN = 0.001
"""The `delay` after a claim that stopped at a limit on its work."""
UNKNOWN_DELAY = 0.05
"""The `delay` if a job is due but could not be claimed, for example because it is locked."""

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
"""Takes settlements, a function's name and its other arguments, and runs one transaction."""


@dataclass(slots=True, eq=False)
class ClaimRequest:
    """A request for up to `n` jobs of one queue, and its result.

    With `n` = 0, it only asks `poll_queues` whether a claim is needed.
    """

    queue: str
    consumer: AnyConsumer
    n: int
    with_due_time: bool
    was_empty: bool = False
    """Whether the queue's previous poll returned no jobs."""
    batches: list[list[HeldJob]] = field(default_factory=list)
    """The jobs returned by each call of `claim` or `claim_group`."""
    due_in: float | None = None
    """Seconds until the next job is due, if `with_due_time` is set and there is such a job."""
    delay: float | None = None
    """The result of `claim_delay_ms` in seconds, if `with_due_time` is set and no job was found."""
    found: list[str] = field(default_factory=list)
    """The queues that `poll_queues` found for the name or pattern."""
    size: int = 0
    """The bytes of payloads and headers received."""
    completed: bool = False

    @property
    def calls(self) -> int:
        """The number of batches: one per group when claiming groups from a busy queue."""
        if not self.consumer.by_group or self.was_empty:
            return 1
        return max(self.n // self.consumer.size, 1)

    @property
    def limit(self) -> int:
        """The maximum number of jobs in each batch."""
        return self.consumer.size if self.consumer.by_group else self.n

    @property
    def jobs(self) -> list[HeldJob]:
        """All claimed jobs."""
        return [job for batch in self.batches for job in batch]

    @property
    def stopped_early(self) -> bool:
        """Whether the claim was empty, but the next one may find a job."""
        return self.delay is not None and self.delay <= CLAIM_AGAIN

    @property
    def more(self) -> bool:
        """Whether the request was filled, in which case more jobs may be ready."""
        if self.consumer.by_group:
            return all(self.batches)
        return sum(map(len, self.batches)) >= self.n or self.size > PREFETCH_BYTES / 2


@dataclass
class ClaimProtocol(ABC):
    """The SQL functions with which a worker settles and claims."""

    can_poll: ClassVar[bool]
    """Whether the worker may call `poll_queues`, which queue patterns require."""
    max_prefetch: ClassVar[int]
    """The number of handler calls that one poll may claim ahead."""
    _worker: str
    _make_job: Callable[..., HeldJob]

    @abstractmethod
    def run(
        self, call: Call, settlements: Sequence[Settlement], requests: Sequence[ClaimRequest]
    ) -> None:
        """Settle and then claim. Store each committed result in its settlement or request."""

    def _store_jobs(self, request: ClaimRequest, rows: Sequence[Row], size: int) -> None:
        request.batches.append(list(starmap(self._make_job, rows)))
        request.size += size
        request.completed = any(request.batches) or not request.with_due_time


def choose_protocol(access: DatabaseAccess, conn: Connection) -> type[ClaimProtocol]:
    """Return the best protocol that the schema and the role's privileges allow."""
    combined = access.can_call(conn, "settle_and_claim", "poll_queues")
    return CombinedCall if combined else SeparateCalls


class CombinedCall(ClaimProtocol):
    """Makes one call of `settle_and_claim`."""

    can_poll = True
    max_prefetch = sys.maxsize  # the server limits the bytes of a claim

    def run(
        self, call: Call, settlements: Sequence[Settlement], requests: Sequence[ClaimRequest]
    ) -> None:
        # A queue may have been empty because those before it used up the work of the call.
        requests = sorted(requests, key=lambda request: not request.was_empty)
        entries = [request for request in requests for _ in range(request.calls)]
        limits = [request.limit for request in entries]
        by_group = [request.consumer.by_group for request in entries]
        details: dict[str, object] = {}
        if any(one.verb != "ack" or one.in_doubt for one in settlements):
            details = {
                "actions": [one.verb for one in settlements],
                "errors": [one.error for one in settlements],
                "delays": [one.delay for one in settlements],
                "resent": [one.resent for one in settlements],
            }
            if any(one.exception_class for one in settlements):
                details["error_details"] = [one.error_details for one in settlements]
        keep_dones = [one.job._transaction.keep_done for one in settlements]
        if keep_dones.count(None) < len(keep_dones):
            details["keep_dones"] = keep_dones
        cursor = call(
            settlements,
            "settle_and_claim",
            queues=[request.queue for request in entries],
            worker=self._worker,
            n=sum(limits),
            limits=limits if len(entries) > 1 else None,
            by_group=by_group if any(by_group) else None,
            max_bytes=PREFETCH_BYTES // len(entries) if sum(limits) > SMALL_CLAIM else None,
            **details,
        )
        rows = cursor.fetchall()
        for settlement, row in zip(settlements, rows, strict=False):
            settlement.response = row[0]
        batches: list[list[Row]] = [[] for _ in entries]
        for row in rows[len(settlements) :]:
            batches[row[1] - 1].append(row[2:])
        size = _json_bytes(cursor, len(settlements)) / max(len(rows) - len(settlements), 1)
        for request, batch in zip(entries, batches, strict=True):
            self._store_jobs(request, batch, int(size * len(batch)))


class SeparateCalls(ClaimProtocol):
    """Makes one call per verb and per claim. Two settle calls in a transaction could deadlock.

    This serves schema release 0001, and roles whose hand-made grants lack the newer functions.
    """

    can_poll = False
    max_prefetch = 100

    def run(
        self, call: Call, settlements: Sequence[Settlement], requests: Sequence[ClaimRequest]
    ) -> None:
        for one in settlements:
            if one.verb == "ack" and one.job._transaction.keep_done is not None:
                message = "keep_for() ignored: it requires schema release 0002"
                log_job(logging.ERROR, one.job, message)
        for verb in ("retry", "dead_letter", "release", "ack"):
            if group := [one for one in settlements if one.verb == verb]:
                _settle(call, verb, group)
        for request in requests:
            function = "claim_group" if request.consumer.by_group else "claim"
            for _ in range(request.calls):
                cursor = call(
                    [], function, queue=request.queue, worker=self._worker, n=request.limit
                )
                self._store_jobs(request, cursor.fetchall(), _json_bytes(cursor))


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


def _json_bytes(cursor: psycopg.Cursor[Row], first_row: int = 0) -> int:
    """Return the size of the payloads and headers in the result of a claim."""
    if (result := cursor.pgresult) is None:
        return 0  # a test's transaction, which may use another driver
    # A connection that does not use UTF-8 receives each row as a single value.
    columns = [i for i in range(result.nfields) if result.fname(i) in (b"payload", b"headers")]
    value, rows = result.get_value, range(first_row, result.ntuples)
    return sum([len(value(row, i) or b"") for i in columns or [0] for row in rows])
