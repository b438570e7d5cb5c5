"""The cost of groups, limits and trees, compared with independent jobs."""

from __future__ import annotations

import random
import threading
import time
from array import array
from dataclasses import dataclass, field, replace

from bench.harness.claimers import Claimer, ClaimerPool, Prepared
from bench.harness.contenders import OURS, PAYLOAD
from bench.harness.result import Run
from bench.harness.scenario import Scenario, Size
from bench.harness.server import Connection, Server

RATE = "jobs_per_second"

# Logs the claimed jobs in claim order, so that VIOLATIONS can check each group's order.
LOGGED_CLAIM = """
with claimed as materialized (select * from pgq_sql.claim('bench', 'w', :n)),
logged as (insert into claims (job_id, group_key) select job_id, group_key from claimed)
select coalesce(array_agg(job_id), '{}') as ids, coalesce(array_agg(token), '{}') as tokens,
  array_agg(payload) as payloads
from claimed
"""
VIOLATIONS = """
select count(*)
from (
  select job_id < lag(job_id) over (partition by group_key order by seq) as early from claims
) c
where early
"""


@dataclass(frozen=True)
class Load:
    """Jobs, enqueued a thousand at a time."""

    jobs: int
    groups: int = 0
    """Number of groups to assign round-robin; 0 means no groups."""
    children: bool = False
    """If true, the jobs are children of the job with the lowest id."""
    queue: str = "bench"

    def statement(self, part: float) -> str:
        """Return SQL that enqueues the given fraction of the jobs."""
        jobs = max(round(self.jobs * part), 1)
        group_keys = f"array(select 'group ' || i % {self.groups} from generate_series(n, last) i)"
        return f"""
select count(*)
from generate_series(1, {jobs}, 1000) n
cross join lateral (select least(n + 999, {jobs}) as last) o
cross join lateral pgq_sql.enqueue_many(
  '{self.queue}', array_fill({PAYLOAD}::jsonb, array[last - n + 1]),
  group_keys => {group_keys if self.groups else "null"},
  parent_id => {"(select min(id) from pgq_sql.job)" if self.children else "null"})
"""


@dataclass(frozen=True)
class Case:
    """The loads and SQL statements that prepare a queue, in order."""

    name: str
    fill: tuple[Load | str, ...]
    logged: bool = False
    """If true, log and check every claim. This lowers the measured rate."""


@dataclass(frozen=True, kw_only=True)
class Drained(Scenario):
    """Claims and acks from a prepared queue."""

    cases: tuple[Case, ...]
    clients: int
    n: int
    to_the_end: bool = True
    """If true, run until the queue is empty; otherwise run for a fixed time."""
    figures: tuple[str, ...] = (RATE, "jobs", "violations")

    def round(self, server: Server, size: Size, number: int, /) -> dict[str, Run]:
        """Measure each case in its own database, rotating the order between rounds."""
        first = number % len(self.cases)
        rotated = (*self.cases[first:], *self.cases[:first])
        return {case.name: self._run(server, size, case) for case in rotated}

    def _run(self, server: Server, size: Size, case: Case) -> Run:
        contender = replace(OURS, claim=LOGGED_CLAIM) if case.logged else OURS
        with server.fresh(OURS) as conn:
            conn.execute(
                "create unlogged table claims"
                " (seq bigint generated always as identity, job_id bigint, group_key text)"
            )
            for one in case.fill:
                text = one.statement(size.scale) if isinstance(one, Load) else one
                conn.execute(text.encode())
            server.settle(conn, OURS)
            pool = ClaimerPool([Claimer(server, contender, self.n) for _ in range(self.clients)])
            pool.start()
            pool.watch(
                lambda: self.to_the_end and not _scalar(conn, LEFT),
                300 if self.to_the_end else size.seconds,
            )
            pool.stop()
            violations = _scalar(conn, VIOLATIONS)
        cycles = [one for one in pool.cycles() if one[2]]
        done = sum(jobs for *_, jobs in cycles)
        figures = {RATE: done / cycles[-1][0], "jobs": done}
        if case.logged:
            figures["violations"] = violations
        return Run(figures)


@dataclass(frozen=True, kw_only=True)
class OneByOne(Scenario):
    """Enqueues, claims and acks one grouped job at a time under a held snapshot."""

    seconds: float = 60
    figures: tuple[str, ...] = ("cycles_first", "cycles_last", "cycles_kept")

    def round(self, server: Server, size: Size, _number: int, /) -> dict[str, Run]:
        """Measure the rate at the start and at the end of the run."""
        seconds = max(self.seconds * size.scale, 1)
        with server.fresh(OURS), server.connect() as holder:
            holder.execute("begin isolation level repeatable read, read only")
            holder.execute("select count(*) from pg_class")
            pool = ClaimerPool([Alternating(server)])
            pool.start()
            pool.watch(lambda: False, seconds)
            pool.stop()
        window = min(10, seconds / 3)
        cycles = pool.cycles()
        first = sum(jobs for at, _, jobs in cycles if at < window) / window
        last = sum(jobs for at, _, jobs in cycles if seconds - window <= at < seconds) / window
        return {
            "pgq_sql": Run(
                {"cycles_first": first, "cycles_last": last, "cycles_kept": last / first}
            )
        }


class Alternating(Claimer):
    """Enqueues the job that it claims."""

    def __init__(self, server: Server) -> None:
        super().__init__(server, OURS, 1)
        self._producer = server.connect()
        self._enqueue = Prepared(
            self._producer,
            "enqueue",
            f"select pgq_sql.enqueue('bench', {PAYLOAD}, group_key => 'a')",
        )

    def cycle(self, *, one: bool = False) -> None:
        """Enqueue, claim, ack."""
        self._enqueue()
        super().cycle(one=one)

    def close(self) -> None:
        """End both sessions."""
        super().close()
        self._producer.close()


@dataclass(frozen=True, kw_only=True)
class Limited(Scenario):
    """Checks max_running while some claimers disconnect without settling their jobs."""

    limits: tuple[int, ...]
    clients: int
    seconds: float = 20
    figures: tuple[str, ...] = (RATE, "disconnects", "samples", "breaches")

    def round(self, server: Server, size: Size, _number: int, /) -> dict[str, Run]:
        """Measure each limit in its own database."""
        return {
            f"max_running {limit}": self._run(server, self.seconds * size.scale, limit)
            for limit in self.limits
        }

    def _run(self, server: Server, seconds: float, limit: int) -> Run:
        with server.fresh(OURS) as conn:
            conn.execute(
                "select pgq_sql.alter_queue('bench', max_running => %s,"
                " visibility_timeout => '1 second', max_attempts => 1000)",
                [limit],
            )
            conn.execute(Load(50_000).statement(1).encode())
            pool = ClaimerPool([CrashingClaimer(server, seed) for seed in range(self.clients)])
            watcher = Watcher(server.connect())
            pool.start(watcher.watch)
            pool.watch(lambda: False, max(seconds, 2))
            pool.stop()
        cycles = pool.cycles()
        return Run(
            {
                RATE: sum(jobs for *_, jobs in cycles) / cycles[-1][0],
                "disconnects": sum(
                    one.disconnects for one in pool.claimers if isinstance(one, CrashingClaimer)
                ),
                "samples": len(watcher.running),
                "breaches": sum(running > limit for running in watcher.running),
            }
        )


class CrashingClaimer(Claimer):
    """Occasionally abandons its claimed jobs and reconnects."""

    def __init__(self, server: Server, seed: int) -> None:
        super().__init__(server, OURS, 2)
        self._server = server
        self._random = random.Random(seed)
        self.disconnects = 0

    def cycle(self, *, one: bool = False) -> None:
        """Run one cycle, and pause after an empty claim as a worker does."""
        if self._random.random() < 0.005 and self.claim() != b"{}":
            self.close()
            self.connect(self._server)
            self.disconnects += 1
        super().cycle(one=one)
        if not self.jobs[-1]:
            time.sleep(0.01)


@dataclass
class Watcher:
    """Samples the number of running jobs."""

    conn: Connection
    running: array[int] = field(default_factory=lambda: array("q"))

    def watch(self, stop: threading.Event) -> None:
        """Sample until the event is set."""
        with self.conn:
            while not stop.is_set():
                self.running.append(_scalar(self.conn, RUNNING))
                time.sleep(0.001)


LEFT = "select count(*) from (select from pgq_sql.job limit 1) j"
RUNNING = "select count(*) from pgq_sql.job where lease_until > clock_timestamp()"


def _scalar(conn: Connection, statement: str) -> int:
    row = conn.execute(statement.encode()).fetchone()
    assert row is not None
    return int(str(row[0]))
