"""Claims and settles the jobs of a drain in the test's transaction."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from datetime import timedelta
from functools import partial
from typing import Any, NamedTuple

from ..client import Client
from ..client._internal import Row, database_of
from ..worker._internal import (
    ACK_COMMITTED,
    ClaimProtocol,
    ClaimRequest,
    CombinedCall,
    HeldJob,
    SeparateCalls,
    Settlement,
    ids_and_tokens,
    send_pauses,
    sending_text,
    snooze_instead,
)

LEASE = timedelta(days=1)
"""No other thread can renew a lease in the transaction while the handler is using it."""


class _Rows(NamedTuple):
    """The parts of a cursor that a `ClaimProtocol` reads."""

    rows: list[Row]
    pgresult: None = None

    def fetchall(self) -> list[Row]:
        return self.rows


class JoinedRoundTrip:
    """Like `RoundTrip`, for a client whose default connection is the test's transaction."""

    def __init__(self, client: Client, worker: str, make_job: Callable[..., HeldJob]) -> None:
        self._client, self._database = client, database_of(client)
        self._worker, self._make_job = worker, partial(make_job, _progress=self)
        self._protocol: ClaimProtocol = CombinedCall(worker, self._make_job)

    def check(self, _queues: Iterable[str]) -> None:
        """Raise VersionMismatch unless the client supports the schema."""
        self._client.check()
        if self._client.schema_version() == "0001":
            self._protocol = SeparateCalls(self._worker, self._make_job)

    def run(self, settlements: Sequence[Settlement], requests: Sequence[ClaimRequest]) -> None:
        """Settle and then claim."""
        if pausing := [one for one in settlements if one.pause is not None]:
            if self._client.schema_version() >= "0003":
                send_pauses(pausing, self._client.pause_group)
            else:
                snooze_instead(pausing)
        for one in settlements:
            if one.job._transaction.ack is ACK_COMMITTED:
                # The rollback after a later failed statement may have undone the handler's ack.
                one.verb, one.result, one.error, one.delay = "ack", None, None, None
            elif one.verb == "abandon":
                one.response = "lost"
            if (text := one.job._transaction.progress) is not None:
                sender = sending_text(self._client)
                sender.heartbeat_many(*ids_and_tokens([one.job]), progresses=[text])
            if wait := one.job._transaction.begun_wait:
                # A rollback in or after the handler may have undone the wait, too.
                found = self._client.wait_for(
                    *one.job.key, wait.name, wait.timeout, signal=wait.signal
                )
                if found.outcome in ("waiting", "lost", "gone"):
                    one.response = "released"
        pending = [one for one in settlements if one.response is None]
        if pending or requests:
            self._protocol.run(self._call, pending, requests)
        for request in requests:
            if not request.jobs:
                ((milliseconds,),) = self._database.call(
                    None, "claim_delay_ms", {"queue": request.queue}
                )
                request.delay = milliseconds / 1000

    def report(self, job: HeldJob, text: str) -> None:
        """Do nothing. `run` stores the last progress, because no one can read it earlier."""

    def defer(self, job: HeldJob, deferred: bool) -> None:
        """Do nothing; see `report`."""

    def _call(self, settlements: Sequence[Settlement], function: str, **arguments: object) -> Any:
        if not settlements:
            arguments["visibility_timeout"] = LEASE
        else:
            ids, tokens = ids_and_tokens([one.job for one in settlements])
            arguments.update(job_ids=ids, tokens=tokens)
        if any(one.result is not None for one in settlements):
            arguments["results"] = [one.result for one in settlements]
        return _Rows(self._database.call(None, function, arguments))
