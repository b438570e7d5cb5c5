"""Sends settlements and claims to the database in as few round trips as possible."""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial

import psycopg

from ..._db._capabilities import requires
from ..._db._charsets import UNMAPPED, can_store
from ..._db._conninfo import Connection
from ..._db._records import server_encoding
from ..._db._router_guard import IS_ROUTER
from ...client._internal import Row, read_committed
from ...errors import InvalidState, VersionMismatch, translated
from .._handlers._consumers import is_pattern
from .._handlers._settlements import Settlement
from .._job._held_job import ACK_COMMITTED, RELEASED, HeldJob, ids_and_tokens
from .._options import Options
from .._runtime._log import log_job
from .._services._new_queues import create_queues
from .._services._schedules import declare_schedules
from ._access import DatabaseAccess
from ._pauses import send_pauses, snooze_instead
from ._progress import ProgressWriter
from ._protocols import ClaimProtocol, ClaimRequest, SeparateCalls, choose_protocol

DUE_IN = """\
select extract(epoch from {schema}.next_run_at(queue) - clock_timestamp())::float8, {delay}
from pg_catalog.string_to_table(%(queues)s::text, ' ') queue"""
DELAY = "{schema}.claim_delay_ms(queue, 2147483647)::float8 / 1000"


class RoundTrip:
    """Runs the dispatcher's SQL, without retries.

    Committed results are stored in the settlements and requests, even if a later call raises.
    """

    def __init__(
        self, access: DatabaseAccess, worker: str, make_job: Callable[..., HeldJob]
    ) -> None:
        self._access, self._client, self._database = access, access.client, access.database
        self._progress = ProgressWriter(access)
        self._worker, self._make_job = worker, partial(make_job, _progress=self._progress)
        self._due_in = self._database.statements.fill(DUE_IN.replace("{delay}", "null"))
        self.protocol: ClaimProtocol = SeparateCalls(worker, self._make_job)
        """The protocol that `check` chose. Until then, it is the one that every schema supports."""

    def run(
        self,
        settlements: Sequence[Settlement],
        requests: Sequence[ClaimRequest],
        timeout: float = math.inf,
    ) -> None:
        """Settle and then claim, waiting up to `timeout` seconds for each response."""
        if pausing := [one for one in settlements if one.pause is not None]:
            self._pause_groups(pausing, timeout)
        for one in settlements:
            if one.job._transaction.ack is ACK_COMMITTED:
                one.response = "acked"
            elif one.job._transaction.release is RELEASED:
                one.response = "released"
            elif one.verb == "abandon":
                one.response = "lost"
        pending = [one for one in settlements if one.response is None]
        if self._progress.unwritten:
            self._progress.flush([one.job for one in settlements], timeout)
        claims = [request for request in requests if request.n]
        if pending or claims:
            # Only the session that claimed knows whether the claim stopped early.
            with translated(), self._database.borrow() as conn:
                self.protocol.run(partial(self._call, conn, timeout), pending, claims)
                self._read_due_times(conn, [one for one in claims if not one.completed], timeout)
        self._poll([request for request in requests if not request.n], timeout)

    def check(self, queues: Iterable[str]) -> None:
        """Raise VersionMismatch unless the schema can serve these queues."""
        with self._connection() as conn:
            self._reject_router(conn)
            self._client.check(conn=conn)
            self.protocol = choose_protocol(self._access, conn)(self._worker, self._make_job)
            delay = DELAY if self._access.can_call(conn, "claim_delay_ms") else "null"
            self._due_in = self._database.statements.fill(DUE_IN.replace("{delay}", delay))
            for name in queues:
                if is_pattern(name) and not self.protocol.can_poll:
                    raise VersionMismatch(
                        f"queue pattern {name} requires settle_and_claim() and poll_queues()",
                        hint="Run `pgq migrate`, and grant the role the worker capability.",
                    )

    def _require(self, queues: Iterable[str]) -> None:
        """Raise QueueNotFound unless the named queues exist."""
        with self._connection() as conn:
            for name in queues:
                if not is_pattern(name):
                    self._client.next_run_at(name, conn=conn)

    def _reject_router(self, conn: Connection) -> None:
        values: dict[str, object] = {"marker": self._database.router_marker}
        if self._database.run(conn, IS_ROUTER.encode(), values).fetchall() == [(True,)]:
            raise InvalidState(
                "a worker must connect to its shard, not to a router",
                hint="Pass find_shard=True to the worker, or run `pgq worker --find-shard`."
                " The source of an outbox forwarder is the application's database.",
            )

    def declare(self, queues: Collection[str], options: Options, must_exist: bool) -> None:
        """Create the missing queues if the options ask for that, and declare the schedules."""
        if options.create_queues:
            with requires("admin"):
                create_queues(self._client, queues, options, self._connection)
        if must_exist:
            self._require(queues)
        with requires("producer"), self._connection() as conn:
            declare_schedules(self._access, conn, queues, options)

    @contextmanager
    def _connection(self) -> Iterator[Connection]:
        with translated(), self._access.borrow() as conn, read_committed(conn):
            yield conn

    def _call(
        self,
        conn: Connection,
        timeout: float,
        settlements: Sequence[Settlement],
        function: str,
        **arguments: object,
    ) -> psycopg.Cursor[Row]:
        """Call a function in its own transaction, with the ids and tokens of the settlements."""
        with self._access.call_timeout.guard(conn, timeout), read_committed(conn):
            if settlements:
                ids, tokens = ids_and_tokens([one.job for one in settlements])
                arguments.update(job_ids=ids, tokens=tokens)
            if with_result := [one for one in settlements if one.result is not None]:
                self._drop_unstorable_results(with_result, server_encoding(conn))
                arguments["results"] = [one.result for one in settlements]
            return self._database.execute(conn, function, **arguments)

    def _pause_groups(self, pausing: Sequence[Settlement], timeout: float) -> None:
        with translated(), self._database.borrow() as conn:
            # The schema may have been migrated since the worker started.
            with self._access.call_timeout.guard(conn, timeout), read_committed(conn):
                available = self._access.can_call(conn, "pause_group")
            if available:
                send_pauses(pausing, partial(self._call, conn, timeout, [], "pause_group"))
            else:
                snooze_instead(pausing)

    def _read_due_times(
        self, conn: Connection, requests: Sequence[ClaimRequest], timeout: float
    ) -> None:
        if requests:
            queues = " ".join(request.queue for request in requests)
            with self._access.call_timeout.guard(conn, timeout), read_committed(conn):
                rows = self._database.run(conn, self._due_in, {"queues": queues}).fetchall()
            for request, (due_in, delay) in zip(requests, rows, strict=True):
                request.due_in, request.delay, request.completed = due_in, delay, True

    def _poll(self, requests: Sequence[ClaimRequest], timeout: float) -> None:
        if requests:
            queues = [request.queue for request in requests]
            with translated(), self._database.borrow() as conn:
                rows = self._call(conn, timeout, [], "poll_queues", queues=queues).fetchall()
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
