"""One round trip: the ends of some claims, and new claims."""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field

import psycopg

from .._db._charsets import UNMAPPED, can_store
from .._db._conninfo import Connection
from .._db._records import server_encoding
from ..client import Client
from ..client._sync.base import Row
from ..client._sync.isolation import read_committed
from ..errors import translated
from ._jobs import HeldJob, claims
from ._log import note
from ._polling import Source
from ._schedules import Schedule, declare
from ._settlements import Settlement, Verb
from ._watchdog import Patience

DUE_IN = """\
select extract(epoch from
  {schema}.next_run_at(queue => %(queue)s::text) - clock_timestamp())::float8"""


@dataclass(slots=True, eq=False)
class Ask:
    """A look into a queue: for up to `n` jobs, perhaps for when the next one is due."""

    source: Source
    n: int
    due: bool
    runs: list[list[HeldJob]] = field(default_factory=list)
    """What has come: all that was ready, or each group's jobs."""
    due_in: float | None = None
    answered: bool = False

    @property
    def claims(self) -> int:
        """How many calls it takes: one for each group, unless there was nothing the last time."""
        consumer = self.source.consumer
        if not consumer.by_group or self.source.empty:
            return 1
        return max(self.n // consumer.size, 1)

    @property
    def jobs(self) -> list[HeldJob]:
        """All that have come."""
        return [job for run in self.runs for job in run]

    @property
    def more(self) -> bool:
        """Whether there may be more: as many as asked for have come, or a run in each call."""
        if self.source.consumer.by_group:
            return all(self.runs)
        return len(self.jobs) >= self.n


class Exchange:
    """Speaks to the database for the dispatcher.

    What was answered, and committed, is written into the settlements and asks, also if an
    exception comes out.
    """

    def __init__(
        self, client: Client, worker: str, make_job: Callable[..., HeldJob], patience: Patience
    ) -> None:
        self._client = client
        self._patience = patience
        self._make_job = make_job
        self._worker = worker
        self._due_in = client._statements.fill(DUE_IN)

    def storable(self, result: object) -> bool:
        """Whether it is JSON, for the client's `dumps`."""
        try:
            self._client._statements.call("ack", {"result": result})
        except Exception:
            return False
        return True

    def run(
        self,
        settlements: Sequence[Settlement],
        asks: Sequence[Ask],
        at_most: float = math.inf,
    ) -> None:
        """Settle, then ask; wait at most so many seconds for each answer.

        Acks and claims share one transaction and one commit. The other verbs, rarer, have
        their own: a transaction that locks rows by two statements could deadlock with a renewal.
        """
        for one in settlements:
            if one.job._course.ended:
                one.answer = "acked"
        left = [one for one in settlements if one.answer is None]
        for verb in ("retry", "dead_letter", "release"):
            self._settle(verb, [one for one in left if one.verb == verb], at_most)
        acks = [one for one in left if one.verb == "ack"]
        if acks or asks:
            self._ack_and_claim(acks, asks, at_most)

    def check(self, queues: Iterable[str]) -> None:
        """VersionMismatch or QueueNotFound if the schema or the queues are not there."""
        with self._connection() as conn:
            self._client.check(conn=conn)
            for name in queues:
                self._client.next_run_at(name, conn=conn)

    def declare(self, schedules: Iterable[Schedule]) -> list[str]:
        """Make these schedules so, all or none; the answer names those that were not."""
        with self._connection() as conn, conn.transaction():
            return declare(self._client, schedules, conn)

    @contextmanager
    def _connection(self, at_most: float = math.inf) -> Iterator[Connection]:
        with (
            translated(),
            self._client._borrow() as conn,
            self._patience.with_(conn, at_most),
            read_committed(conn),
        ):
            yield conn

    def _settle(self, verb: Verb, group: Sequence[Settlement], at_most: float) -> None:
        if not group:
            return
        with self._connection(at_most) as conn:
            rows = self._send(conn, verb, group).fetchall()
        _answer(group, rows)

    def _ack_and_claim(
        self, acks: Sequence[Settlement], asks: Sequence[Ask], at_most: float
    ) -> None:
        cursors: list[psycopg.Cursor[Row]] = []
        with self._connection(at_most) as conn:
            with _one_trip(conn):
                if acks:
                    cursors.append(self._send(conn, "ack", acks))
                calls = [ask.claims for ask in asks]
                for ask, count in zip(asks, calls, strict=True):
                    cursors += [self._claim(conn, ask) for _ in range(count)]
                cursors += [self._ask_due(conn, ask) for ask in asks if ask.due]
            answers = [cursor.fetchall() for cursor in cursors]
        # Nothing counts before the commit, which is behind us only now.
        rest = iter(answers)
        if acks:
            _answer(acks, next(rest))
        for ask, count in zip(asks, calls, strict=True):
            ask.runs = [[self._make_job(*row) for row in next(rest)] for _ in range(count)]
            ask.answered = True
        for ask in asks:
            if ask.due:
                ((ask.due_in,),) = next(rest)

    def _send(
        self, conn: Connection, verb: Verb, group: Sequence[Settlement]
    ) -> psycopg.Cursor[Row]:
        ids, tokens = claims(one.job for one in group)
        arguments: dict[str, object] = {"job_ids": ids, "tokens": tokens}
        if verb == "ack" and any(one.result is not None for one in group):
            self._drop_unstorable_results(group, server_encoding(conn))
            arguments["results"] = [one.result for one in group]
        if verb in ("retry", "dead_letter"):
            arguments["errors"] = [one.error for one in group]
        if verb in ("retry", "release"):
            arguments["delays"] = [one.delay for one in group]
        return self._client._execute(conn, f"{verb}_many", **arguments)

    def _drop_unstorable_results(self, acks: Sequence[Settlement], encoding: str) -> None:
        """Drop each result that the database's encoding cannot store: it would fail all acks."""
        if encoding in ("UTF8", "SQL_ASCII", *UNMAPPED):
            return
        for one in acks:
            _, values = self._client._statements.call("ack", {"result": one.result})
            if not can_store(str(values.get("result", "")), encoding):
                message = ": its result is not kept: database encoding %s cannot store it"
                note(logging.WARNING, one.job, message, encoding)
                one.result = None

    def _claim(self, conn: Connection, ask: Ask) -> psycopg.Cursor[Row]:
        consumer = ask.source.consumer
        function, n = ("claim_group", consumer.size) if consumer.by_group else ("claim", ask.n)
        return self._client._execute(
            conn, function, queue=ask.source.name, worker=self._worker, n=n
        )

    def _ask_due(self, conn: Connection, ask: Ask) -> psycopg.Cursor[Row]:
        return self._client._run(conn, self._due_in, {"queue": ask.source.name})


def _answer(group: Sequence[Settlement], rows: Iterable[Row]) -> None:
    for settlement, (_, _, outcome) in zip(group, rows, strict=True):
        settlement.answer = outcome


@contextmanager
def _one_trip(conn: Connection) -> Iterator[None]:
    """Send several statements at once, as one transaction.

    Of several errors the first is raised; those that follow from it would only be noise. The
    connection is not used again: psycopg believes that it has prepared statements on it which
    the server, skipping the rest of the pipeline, has never seen.
    """
    if not psycopg.Pipeline.is_supported():
        # libpq before 14: each statement is a round trip, and a transaction of its own.
        yield
        return
    first: psycopg.Error | None = None
    try:
        with conn.pipeline():
            try:
                yield
            except psycopg.Error as error:
                first = error
    except psycopg.Error as error:
        first = first or error
    if first is not None:
        conn.close()
        raise first
