"""Maximum throughput, measured with pgbench."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from bench.harness.contenders import CONTENDERS, OURS, Contender
from bench.harness.result import Run
from bench.harness.scenario import Scenario, Size
from bench.harness.server import Connection, Server

Part = Literal["enqueue", "enqueue_many", "claim", "ack"]


@dataclass(frozen=True, kw_only=True)
class Throughput(Scenario):
    """Repeats a sequence of statements in several sessions."""

    parts: tuple[Part, ...]
    clients: int
    n: int = 1
    backlog: int = 0
    """Initial jobs. If the script does not enqueue, this is the number per five seconds."""
    seconds: float = 0
    """Duration of a run; 0 uses --seconds."""
    figures: tuple[str, ...] = ("jobs_per_second", "cpu_us")

    def round(self, server: Server, size: Size, _number: int, /) -> dict[str, Run]:
        """Measure each contender in its own database."""
        return {contender.name: self._run(server, size, contender) for contender in CONTENDERS}

    def _run(self, server: Server, size: Size, contender: Contender) -> Run:
        seconds = self.seconds * size.scale or size.seconds
        backlog = self.backlog
        if "enqueue" not in self.parts and "enqueue_many" not in self.parts:
            backlog = round(self.backlog * seconds / 5)
        with server.fresh(contender, backlog) as conn:
            listener = _Listener(server) if contender is OURS else None
            server.settle(conn, contender)
            before, cpu = server.counters(conn, contender), server.cpu_seconds(conn)
            done = server.pgbench(contender.script(*self.parts, n=self.n), self.clients, seconds)
            after, cpu = server.counters(conn, contender), server.cpu_seconds(conn) - cpu
            left = _count(conn, contender)
            received = listener.received() if listener else 0
        produced = done.transactions * self.n if self.parts[0] != "claim" else 0
        jobs = backlog + produced - left if "claim" in self.parts else produced
        if left == 0 and backlog:
            raise RuntimeError("the backlog ran out: claims found nothing")
        updates = after.updates - before.updates
        figures = {
            "jobs_per_second": jobs / done.seconds,
            "cpu_us": cpu / jobs * 1_000_000,
            "wal_bytes": (after.wal_bytes - before.wal_bytes) / jobs,
            "wal_records": (after.wal_records - before.wal_records) / jobs,
            "wal_pages": (after.wal_pages - before.wal_pages) / jobs,
            "commits": (after.commits - before.commits) / jobs,
            "notifications": received,
        }
        if updates:
            figures["hot_share"] = (after.hot_updates - before.hot_updates) / updates
        if "claim" in self.parts:
            # Uses the mean time of claim and ack only, excluding any enqueue.
            spent = sum(done.milliseconds[self.parts.index(part)] for part in ("claim", "ack"))
            figures["claim_ack_per_second"] = self.clients * self.n / spent * 1000
        return Run(figures)


class _Listener:
    """Listens without registering as idle, so any notification it receives is unnecessary."""

    def __init__(self, server: Server) -> None:
        self._conn = server.connect()
        row = self._conn.execute("select pgq_sql.wait_begin('bench')").fetchone()
        assert row is not None
        self._conn.execute("select pgq_sql.wait_end('bench')")
        self._conn.execute(f'listen "{row[0]}"'.encode())

    def received(self) -> int:
        """Close the session and return the number of notifications."""
        count = sum(1 for _ in self._conn.notifies(timeout=0.1))
        self._conn.close()
        return count


def _count(conn: Connection, contender: Contender) -> int:
    row = conn.execute(f"select count(*) from {contender.table}".encode()).fetchone()
    assert row is not None
    return int(str(row[0]))
