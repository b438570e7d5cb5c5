"""Sends settlements and claims to the database in as few round trips as possible."""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from itertools import starmap

import psycopg

from ..._db._charsets import UNMAPPED, can_store
from ..._db._conninfo import Connection
from ..._db._records import server_encoding
from ..._db._router_guard import IS_ROUTER
from ...client import Client
from ...client._internal import Row, database_of, read_committed
from ...errors import InvalidState, VersionMismatch, translated
from .._dispatch._prefetch import PREFETCH_BYTES
from .._handlers._consumers import is_pattern
from .._handlers._jobs import HeldJob, ids_and_tokens
from .._handlers._settlements import Settlement
from .._runtime._call_timeout import CallTimeout
from .._runtime._log import log_job
from ._protocols import settle_and_claim_separately
from ._requests import ClaimRequest, json_bytes
from ._schedules import Schedule, declare

DUE_IN = """\
select extract(epoch from {schema}.next_run_at(queue) - clock_timestamp())::float8
from pg_catalog.string_to_table(%(queues)s::text, ' ') queue"""

# A role whose privileges were granted by hand may lack the functions that an upgrade added.
CAN_COMBINE = b"""\
select count(*) = 2
from pg_catalog.pg_proc p join pg_catalog.pg_namespace n on n.oid = p.pronamespace
where n.nspname = %(schema)s::text and p.proname in ('settle_and_claim', 'poll_queues')
  and pg_catalog.has_function_privilege(p.oid, 'execute')"""

SMALL_CLAIM = 8
"""The number of jobs up to which a claim is not limited by size."""


class RoundTrip:
    """Runs the dispatcher's SQL, without retries.

    Committed results are stored in the settlements and requests, even if a later call raises.
    """

    def __init__(
        self,
        client: Client,
        worker: str,
        make_job: Callable[..., HeldJob],
        call_timeout: CallTimeout,
    ) -> None:
        self._client, self._database = client, database_of(client)
        self._call_timeout = call_timeout
        self._make_job = make_job
        self._worker = worker
        self._due_in = self._database.statements.fill(DUE_IN)
        self.combined = False
        """Whether `check` found that `settle_and_claim` and `poll_queues` can be used."""

    def is_serializable(self, result: object) -> bool:
        """Return whether the client's `dumps` can encode `result`."""
        try:
            self._database.statements.call("ack", {"result": result})
        except Exception:
            return False
        return True

    def run(
        self,
        settlements: Sequence[Settlement],
        requests: Sequence[ClaimRequest],
        timeout: float = math.inf,
    ) -> None:
        """Settle and then claim, waiting up to `timeout` seconds for each response."""
        for one in settlements:
            if one.job._transaction.committed:
                one.response = "acked"
            elif one.verb == "abandon":
                one.response = "lost"
        pending = [one for one in settlements if one.response is None]
        claims = [request for request in requests if request.n]
        if not self.combined:
            settle_and_claim_separately(
                partial(self._call, timeout), self._store_jobs, self._worker, pending, claims
            )
        elif pending or claims:
            self._settle_and_claim(pending, claims, timeout)
        self._read_due_times([one for one in claims if not one.completed], timeout)
        self._poll([request for request in requests if not request.n], timeout)

    def check(self, queues: Iterable[str], must_exist: bool = False) -> None:
        """Check the schema and the queues. Raises VersionMismatch or QueueNotFound."""
        with self._connection() as conn:
            self._reject_router(conn)
            self._client.check(conn=conn)
            ((self.combined,),) = self._database.run(
                conn, CAN_COMBINE, {"schema": self._client.schema}
            ).fetchall()
            for name in queues:
                if is_pattern(name) and not self.combined:
                    raise VersionMismatch(
                        f"queue pattern {name} requires settle_and_claim() and poll_queues()",
                        hint="Run `pgq migrate`, and grant the role the worker capability.",
                    )
                if must_exist and not is_pattern(name):
                    self._client.next_run_at(name, conn=conn)

    def _reject_router(self, conn: Connection) -> None:
        values: dict[str, object] = {"marker": self._database.router_marker}
        if self._database.run(conn, IS_ROUTER.encode(), values).fetchall() == [(True,)]:
            raise InvalidState(
                "a worker must connect to its shard, not to a router",
                hint="Pass find_shard=True to the worker, or run `pgq worker --find-shard`."
                " The source of an outbox forwarder is the application's database.",
            )

    def declare(self, schedules: Iterable[Schedule]) -> list[str]:
        """Declare the schedules in one transaction, and return the names of those that changed."""
        with self._connection() as conn, conn.transaction():
            return declare(self._client, schedules, conn)

    @contextmanager
    def _connection(self, timeout: float = math.inf) -> Iterator[Connection]:
        with (
            translated(),
            self._database.borrow() as conn,
            self._call_timeout.guard(conn, timeout),
            read_committed(conn),
        ):
            yield conn

    def _call(
        self, timeout: float, settlements: Sequence[Settlement], function: str, **arguments: object
    ) -> psycopg.Cursor[Row]:
        """Call a function in its own transaction, with the ids and tokens of the settlements."""
        with self._connection(timeout) as conn:
            if settlements:
                ids, tokens = ids_and_tokens([one.job for one in settlements])
                arguments.update(job_ids=ids, tokens=tokens)
            if with_result := [one for one in settlements if one.result is not None]:
                self._drop_unstorable_results(with_result, server_encoding(conn))
                arguments["results"] = [one.result for one in settlements]
            return self._database.execute(conn, function, **arguments)

    def _settle_and_claim(
        self, settlements: Sequence[Settlement], requests: Sequence[ClaimRequest], timeout: float
    ) -> None:
        entries = [request for request in requests for _ in range(request.calls)]
        limits = [request.limit for request in entries]
        by_group = [request.poller.consumer.by_group for request in entries]
        details: dict[str, object] = {}
        if any(one.verb != "ack" or one.in_doubt for one in settlements):
            details = {
                "actions": [one.verb for one in settlements],
                "errors": [one.error for one in settlements],
                "delays": [one.delay for one in settlements],
                "resent": [one.resent for one in settlements],
            }
        keep_dones = [one.job._transaction.keep_done for one in settlements]
        if keep_dones.count(None) < len(keep_dones):
            details["keep_dones"] = keep_dones
        cursor = self._call(
            timeout,
            settlements,
            "settle_and_claim",
            queues=[request.poller.name for request in entries],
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
        size = json_bytes(cursor, len(settlements)) / max(len(rows) - len(settlements), 1)
        for request, batch in zip(entries, batches, strict=True):
            self._store_jobs(request, batch, int(size * len(batch)))

    def _store_jobs(self, request: ClaimRequest, rows: Sequence[Row], size: int) -> None:
        request.batches.append(list(starmap(self._make_job, rows)))
        request.size += size
        request.completed = any(request.batches) or not request.with_due_time

    def _read_due_times(self, requests: Sequence[ClaimRequest], timeout: float) -> None:
        if requests:
            queues = [request.poller.name for request in requests]
            with self._connection(timeout) as conn:
                rows = self._database.run(
                    conn, self._due_in, {"queues": " ".join(queues)}
                ).fetchall()
            for request, (due_in,) in zip(requests, rows, strict=True):
                request.due_in, request.completed = due_in, True

    def _poll(self, requests: Sequence[ClaimRequest], timeout: float) -> None:
        if requests:
            queues = [request.poller.name for request in requests]
            rows = self._call(timeout, [], "poll_queues", queues=queues).fetchall()
            for ordinal, queue, due_in in rows:
                request = requests[ordinal - 1]
                request.found.append(queue)
                request.due_in = None if due_in is None else due_in.total_seconds()
            for request in requests:
                request.completed = True

    def _drop_unstorable_results(self, acks: Sequence[Settlement], encoding: str) -> None:
        """Drop each result that the database's encoding cannot store: it would fail all acks."""
        if encoding in ("UTF8", "SQL_ASCII", *UNMAPPED):
            return
        for one in acks:
            _, values = self._database.statements.call("ack", {"result": one.result})
            if not can_store(str(values.get("result", "")), encoding):
                message = "result dropped: database encoding %s cannot store it"
                log_job(logging.WARNING, one.job, message, encoding)
                one.result = None
