"""Claim performance over time while another transaction stays open.

Jobs arrive at a fixed rate and two sessions claim continuously. Throughput equals that rate for as
long as the queue keeps up, so the earlier signs of slowdown are the claim duration and the number
of claim cycles, including empty ones.
"""

from __future__ import annotations

import statistics
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal

from bench.harness.claimers import Claimer, ClaimerPool, Prepared
from bench.harness.contenders import OURS, PLAIN, Contender
from bench.harness.result import Run
from bench.harness.scenario import Scenario, Size
from bench.harness.server import Connection, Server

IN_PER_SECOND = 3000
ENQUEUE_BATCH = 30
"""Jobs per enqueue_many call."""
LATE_JOBS = 10
"""Jobs enqueued by the open transaction."""
TIMEOUT = 15.0
"""Seconds to wait for those jobs to be claimed after the commit."""

Cycle = tuple[float, float, float]


@dataclass(frozen=True, kw_only=True)
class TimeSeries(Scenario):
    """Holds a transaction open for the whole run, starting from an empty queue."""

    held: Literal["nothing", "snapshot", "writer", "producer"]
    seconds: float = 60
    batch: int = 10
    compared: bool = True
    """If true, also measure the plain queue."""
    figures: tuple[str, ...] = (
        *("cycles_first", "cycles_last", "full_cycles_first", "full_cycles_last"),
        *("cycles_kept", "jobs_last", "jobs_kept"),
        *("claim_ms_first", "claim_ms_last", "p95_ms_first", "p95_ms_last", "backlog_end"),
    )

    def round(self, server: Server, size: Size, number: int, /) -> dict[str, Run]:
        """Measure pgq_sql. The plain queue runs only in the first round."""
        contenders = (OURS, PLAIN) if number == 0 and self.compared else (OURS,)
        return {one.name: self._run(server, self.seconds * size.scale, one) for one in contenders}

    def _run(self, server: Server, seconds: float, contender: Contender) -> Run:
        with server.fresh(contender) as conn:
            conn.execute("create table elsewhere (x integer)")
            conn.execute("checkpoint")
            pool = ClaimerPool([Claimer(server, contender, self.batch) for _ in range(2)])
            feeder = Feeder(server, contender)
            with server.connect() as holder:
                late = self._hold(holder, contender)
                pool.start(feeder.feed)
                pool.watch(lambda: False, seconds)
                holder.execute("commit")
                committed = time.perf_counter()
            found = _all_claimed(conn, contender, late)
            pool.watch(found, TIMEOUT)
            waited = time.perf_counter() - committed
            pool.stop()
        figures, series = summarize(pool.cycles(), feeder.enqueue_times(pool.began), seconds)
        if late:
            figures["late_seconds"] = waited
        return Run(figures, series)

    def _hold(self, holder: Connection, contender: Contender) -> list[int]:
        """Open the transaction and return the ids of any jobs that it enqueued."""
        if self.held == "snapshot":
            holder.execute("begin isolation level repeatable read, read only")
            holder.execute("select count(*) from pg_class")
            return []
        holder.execute("begin")
        if self.held == "writer":
            holder.execute("insert into elsewhere values (1)")
        if self.held == "producer":
            statement = contender.enqueue_many.replace(":n", str(LATE_JOBS))
            return [int(str(row[0])) for row in holder.execute(statement.encode()).fetchall()]
        return []


class Feeder:
    """Enqueues at a fixed rate and catches up after a delay."""

    def __init__(self, server: Server, contender: Contender) -> None:
        self._conn = server.connect()
        self._enqueue = Prepared(self._conn, "enqueue", contender.enqueue_many)
        self._enqueued_at: list[float] = []

    def feed(self, stop: threading.Event) -> None:
        """Enqueue until the event is set."""
        due = time.perf_counter()
        with self._conn:
            while not stop.wait(max(0.0, due - time.perf_counter())):
                self._enqueue(str(ENQUEUE_BATCH).encode())
                self._enqueued_at.append(time.perf_counter())
                due += ENQUEUE_BATCH / IN_PER_SECOND

    def enqueue_times(self, began: float) -> list[float]:
        """Return each job's enqueue time in seconds since the start."""
        return [at - began for at in self._enqueued_at for _ in range(ENQUEUE_BATCH)]


def summarize(
    cycles: list[Cycle], enqueued_at: list[float], seconds: float
) -> tuple[dict[str, float], dict[str, list[float]]]:
    """Return the figures of the first and last window, and the per-second series."""
    whole = max(1, int(seconds))
    ticks: list[list[Cycle]] = [[] for _ in range(whole)]
    for one in cycles:
        if one[0] < whole:
            ticks[int(one[0])].append(one)
    arrivals = [0] * whole
    for at in enqueued_at:
        if at < whole:
            arrivals[int(at)] += 1
    jobs = [sum(one[2] for one in tick) for tick in ticks]
    backlog: list[float] = []
    for arrived, finished in zip(arrivals, jobs, strict=True):
        backlog.append((backlog[-1] if backlog else 0) + arrived - finished)
    window = min(10, max(1, whole // 3))
    figures: dict[str, float] = {}
    for name, part in (("first", ticks[:window]), ("last", ticks[-window:])):
        found = [one for tick in part for one in tick if one[2]]
        times = sorted(one[1] for one in found) or [0.0]
        figures[f"cycles_{name}"] = sum(map(len, part)) / window
        figures[f"full_cycles_{name}"] = len(found) / window
        figures[f"jobs_{name}"] = sum(one[2] for one in found) / window
        figures[f"claim_ms_{name}"] = statistics.fmean(times)
        figures[f"p95_ms_{name}"] = times[int(len(times) * 0.95)]
    figures["cycles_kept"] = figures["cycles_last"] / figures["cycles_first"]
    figures["jobs_kept"] = figures["jobs_last"] / figures["jobs_first"]
    figures["input_kept"] = sum(jobs[-window:]) / sum(arrivals[-window:])
    figures["backlog_end"] = backlog[-1]
    series = {
        "cycles": [float(len(tick)) for tick in ticks],
        "jobs": jobs,
        "claim_ms": [statistics.fmean([one[1] for one in tick if one[2]] or [0]) for tick in ticks],
        "backlog": backlog,
    }
    return figures, series


def _all_claimed(conn: Connection, contender: Contender, ids: list[int]) -> Callable[[], bool]:
    statement = (contender.unclaimed % "'{%s}'::bigint[]" % ",".join(map(str, ids))).encode()

    def found() -> bool:
        row = conn.execute(statement).fetchone()
        return row is not None and row[0] == 0

    return found
