"""Jobs that wait for others: groups, limits and trees, against jobs that wait for nobody."""

from __future__ import annotations

import random
import threading
import time
from array import array
from dataclasses import dataclass, field, replace

from bench.harness.claimers import Claimer, Crew, Prepared
from bench.harness.contenders import OURS, PAYLOAD
from bench.harness.result import Run
from bench.harness.scenario import Scenario, Size
from bench.harness.server import Connection, Server

RATE = "jobs_per_second"

# What each claim was given, in the order of claims: to see afterwards who came before whom.
WRITTEN = """
with claimed as materialized (select * from pgq_sql.claim('bench', 'w', :n)),
written as (insert into claims (job_id, group_key) select job_id, group_key from claimed)
select coalesce(array_agg(job_id), '{}') as ids, coalesce(array_agg(token), '{}') as tokens,
  array_agg(payload) as payloads
from claimed
"""
VIOLATIONS = """
select count(*)
from (
  select job_id < lag(job_id) over (partition by group_key order by place) as early from claims
) c
where early
"""


@dataclass(frozen=True)
class Load:
    """Jobs, enqueued a thousand at a time."""

    jobs: int
    groups: int = 0
    """They are spread over so many, in turn; 0: they have none."""
    children: bool = False
    """Of the queue's first job."""
    queue: str = "bench"

    def statement(self, part: float) -> str:
        """Loads so much of it."""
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
    """What is in the queue: loads, and other statements, one after the other."""

    name: str
    fill: tuple[Load | str, ...]
    written: bool = False
    """Each claim is written down and checked. That costs time: such a run is not for its rate."""


@dataclass(frozen=True, kw_only=True)
class Drained(Scenario):
    """Sessions claim and ack what there is until it is done, or the time is over."""

    cases: tuple[Case, ...]
    clients: int
    n: int
    to_the_end: bool = True
    """Until all is done; else for a time, and there is more to do."""
    figures: tuple[str, ...] = (RATE, "jobs", "violations")

    def round(self, server: Server, size: Size, number: int, /) -> dict[str, Run]:
        """Measure each case, on a database of its own, each round beginning with another."""
        first = number % len(self.cases)
        turns = (*self.cases[first:], *self.cases[:first])
        return {case.name: self._run(server, size, case) for case in turns}

    def _run(self, server: Server, size: Size, case: Case) -> Run:
        contender = replace(OURS, claim=WRITTEN) if case.written else OURS
        with server.fresh(OURS) as conn:
            conn.execute(
                "create unlogged table claims"
                " (place bigint generated always as identity, job_id bigint, group_key text)"
            )
            for one in case.fill:
                text = one.statement(size.part) if isinstance(one, Load) else one
                conn.execute(text.encode())
            server.settle(conn, OURS)
            crew = Crew([Claimer(server, contender, self.n) for _ in range(self.clients)])
            crew.start()
            crew.watch(
                lambda: self.to_the_end and not _one(conn, LEFT),
                300 if self.to_the_end else size.seconds,
            )
            crew.stop()
            violations = _one(conn, VIOLATIONS)
        cycles = [one for one in crew.cycles() if one[2]]
        done = sum(jobs for *_, jobs in cycles)
        figures = {RATE: done / cycles[-1][0], "jobs": done}
        if case.written:
            figures["violations"] = violations
        return Run(figures)


@dataclass(frozen=True, kw_only=True)
class OneByOne(Scenario):
    """A group's jobs, each enqueued, claimed and acked before the next, under a held snapshot."""

    seconds: float = 60
    figures: tuple[str, ...] = ("cycles_first", "cycles_last", "cycles_kept")

    def round(self, server: Server, size: Size, _number: int, /) -> dict[str, Run]:
        """Measure it."""
        seconds = max(self.seconds * size.part, 1)
        with server.fresh(OURS), server.connect() as holder:
            holder.execute("begin isolation level repeatable read, read only")
            holder.execute("select count(*) from pg_class")
            crew = Crew([Alternating(server)])
            crew.start()
            crew.watch(lambda: False, seconds)
            crew.stop()
        stretch = min(10, seconds / 3)
        cycles = crew.cycles()
        first = sum(jobs for at, _, jobs in cycles if at < stretch) / stretch
        last = sum(jobs for at, _, jobs in cycles if seconds - stretch <= at < seconds) / stretch
        return {
            "ours": Run({"cycles_first": first, "cycles_last": last, "cycles_kept": last / first})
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
    """Claimers at a queue with max_running; some are cut off with jobs in hand."""

    limits: tuple[int, ...]
    clients: int
    seconds: float = 20
    figures: tuple[str, ...] = (RATE, "cut_off", "looks", "breaches")

    def round(self, server: Server, size: Size, _number: int, /) -> dict[str, Run]:
        """Measure each limit, on a database of its own."""
        return {
            f"max_running {limit}": self._run(server, self.seconds * size.part, limit)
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
            crew = Crew([Mortal(server, seed) for seed in range(self.clients)])
            watcher = Watcher(server.connect())
            crew.start(watcher.watch)
            crew.watch(lambda: False, max(seconds, 2))
            crew.stop()
        cycles = crew.cycles()
        return Run(
            {
                RATE: sum(jobs for *_, jobs in cycles) / cycles[-1][0],
                "cut_off": sum(one.cut_off for one in crew.claimers if isinstance(one, Mortal)),
                "looks": len(watcher.running),
                "breaches": sum(running > limit for running in watcher.running),
            }
        )


class Mortal(Claimer):
    """Is cut off now and then with jobs in hand, and comes again as another session."""

    def __init__(self, server: Server, seed: int) -> None:
        super().__init__(server, OURS, 2)
        self._server = server
        self._random = random.Random(seed)
        self.cut_off = 0

    def cycle(self, *, one: bool = False) -> None:
        """Claim and ack, or claim and vanish; rest after a claim in vain, as a worker does."""
        if self._random.random() < 0.005 and self.claim() != b"{}":
            self.close()
            self.connect(self._server)
            self.cut_off += 1
        super().cycle(one=one)
        if not self.jobs[-1]:
            time.sleep(0.01)


@dataclass
class Watcher:
    """Counts what runs, over and over."""

    conn: Connection
    running: array[int] = field(default_factory=lambda: array("q"))

    def watch(self, over: threading.Event) -> None:
        """Until the event."""
        with self.conn:
            while not over.is_set():
                self.running.append(_one(self.conn, RUNNING))
                time.sleep(0.001)


LEFT = "select count(*) from (select from pgq_sql.job limit 1) j"
RUNNING = "select count(*) from pgq_sql.job where lease_until > clock_timestamp()"


def _one(conn: Connection, statement: str) -> int:
    row = conn.execute(statement.encode()).fetchone()
    assert row is not None
    return int(str(row[0]))
