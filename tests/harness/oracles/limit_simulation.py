"""Compares random calls on queues that share named limits with the model, on a stopped clock.

The state machine's clock is exact only to half a minute, and it has one queue. This simulation
tests the ends of windows to the microsecond, the line, and `rate_limit`.
"""

import json
from collections import Counter
from dataclasses import dataclass
from datetime import timedelta
from math import inf
from random import Random
from typing import Any

from harness.oracles.limit_model import SECOND, Costs, Limit, charged, may_fit, must_fit
from support.postgres.servers import Connection
from support.postgres.sql import scalar

QUEUES = {"a": ("x", "y"), "b": ("x",), "c": ("y", "rate of c"), "d": ("rate of d",)}
"""The limits of each queue."""
NAMED = ("x", "y")
AMOUNTS = (1, 3, 5, 10)
PERS = (SECOND, 5 * SECOND, 20 * SECOND)
"""The window of the last is longer by one second, not by 10%."""
COSTS = (0, 1, 1, 2, 3, 5, 12)
STEPS = {"enqueue": 6, "claim": 10, "wait": 5, "change": 1, "pause": 1}


def interval(microseconds: float) -> timedelta | None:
    return None if microseconds == inf else timedelta(microseconds=microseconds)


@dataclass(frozen=True, order=True)
class Job:
    """Jobs sort in the order of claims."""

    negated_priority: int
    run_at: int
    job_id: int
    costs: Costs


class Simulation:
    """One run. The connection needs STOPPED_CLOCK, and the schema on its search_path."""

    def __init__(self, conn: Connection, seed: int) -> None:
        self.conn, self.rng = conn, Random(seed)
        self.now = 0
        self.jobs: dict[str, list[Job]] = {queue: [] for queue in QUEUES}
        self.line: dict[str, dict[str, int]] = {queue: {} for queue in QUEUES}
        """The largest costs for which each queue may have a place in a line."""
        self.urgent: set[str] = set()
        """The queues whose place may have the higher priority."""
        self.limits = {
            name: Limit(5, 5 * SECOND, named=name in NAMED)
            for names in QUEUES.values()
            for name in names
        }
        self.counts: Counter[str] = Counter()
        self.log: list[str] = []

    def run(self, steps: int) -> Counter[str]:
        """Returns how often each case occurred. The run is rolled back."""
        with self.conn.transaction(force_rollback=True):
            try:
                self.prepare()
                for step in self.rng.choices([*STEPS], [*STEPS.values()], k=steps):
                    getattr(self, step)()
                    self.check_view()
                self.drain()
            except AssertionError as error:
                error.add_note("\n".join(self.log))
                raise
        return self.counts

    def call(self, query: str, *values: object) -> Any:
        result = scalar(self.conn, f"select {query}", *values)
        self.log.append(f"{self.now / SECOND:.6f}: {query} {values} -> {result}")
        self.counts["calls"] += 1
        return result

    def prepare(self) -> None:
        self.set_clock(0)
        for name in NAMED:
            assert self.call("create_limit(%s, 5, '5 s')", name)
        for queue, names in QUEUES.items():
            self.call(
                "create_queue(%s, rate_limit => %s::integer, rate_interval => '5 s',"
                " options => %s)",
                queue,
                5 if f"rate of {queue}" in names else None,
                json.dumps({"limits": [name for name in names if name in NAMED]}),
            )

    def set_clock(self, now: int) -> None:
        self.now = now
        self.conn.execute("select set_config('test.seconds', %s, true)", [f"{now} us"])

    # Steps

    def enqueue(self) -> None:
        rng = self.rng
        queue = rng.choice([*QUEUES])
        for _ in range(rng.choice([1, 1, 4])):
            costs = {name: rng.choice(COSTS) for name in NAMED if rng.random() < 0.7}
            priority = rng.choice([0, 0, 0, 1])
            query = "job_id from enqueue(%s, priority => %s, headers => %s)"
            job_id = self.call(query, queue, priority, json.dumps({"cost": costs}))
            self.jobs[queue].append(Job(-priority, self.now, job_id, costs))

    def claim(self, queue: str | None = None) -> None:
        """The jobs are acked at once, so that `max_running` refuses none."""
        queue, n = queue or self.rng.choice([*QUEUES]), self.rng.choice([1, 2, 10])
        limits = {name: self.limits[name] for name in QUEUES[queue]}
        jobs = sorted(self.jobs[queue])[:n]
        costs = [job.costs for job in jobs]
        line = [place for other, place in self.line.items() if other != queue]
        if any(job.negated_priority == 0 for job in jobs):
            # A queue that waits with a higher priority may have the whole limit for one claim.
            line += [dict.fromkeys(QUEUES[other], max(AMOUNTS)) for other in self.urgent - {queue}]
        least, most = must_fit(limits, self.now, costs, line), may_fit(limits, self.now, costs)

        query = "array(select c.job_id from claim(%s, 'w', %s) c, ack(c.job_id, c.token))"
        claimed = self.call(query, queue, n)

        taken = len(claimed)
        assert claimed == [job.job_id for job in jobs[:taken]], f"out of order: {jobs}"
        assert least <= taken <= most, f"expected {least} to {most} of {jobs} under {limits}"
        self.counts["claims with one possible result"] += bool(jobs) and least == most
        self.counts["claims that a limit stopped"] += most < len(jobs)
        self.counts["claims that the line stopped"] += taken < must_fit(limits, self.now, costs)
        self.limits |= charged(limits, self.now, costs[:taken])
        self.jobs[queue] = [job for job in self.jobs[queue] if job.job_id not in claimed]
        place = self.line[queue] = {} if taken else self.line[queue]
        if taken:
            self.urgent.discard(queue)
        if taken < len(jobs):
            if jobs[taken].negated_priority < 0:
                self.urgent.add(queue)
            for name in limits:
                place[name] = max(place.get(name, 0), costs[taken].get(name, 1))

    def wait(self) -> None:
        """Often waits until a window or a pause ends, or until a microsecond before that."""
        ends = [
            end
            for limit in self.limits.values()
            for end in (limit.paused_until, *(s.at + limit.window for s in limit.starts))
            if self.now < end < inf
        ]
        if ends and self.rng.random() < 0.5:
            self.set_clock(int(self.rng.choice(sorted(ends)[:3])) - self.rng.choice([0, 1]))
        else:
            self.set_clock(self.now + self.rng.choice([1, 4000, 30_000, SECOND, 4 * SECOND]))

    def change(self) -> None:
        name = self.rng.choice([*self.limits])
        old = self.limits[name]
        amount, per = self.rng.choice(AMOUNTS), self.rng.choice([old.per, *PERS])
        if old.named:
            changed = self.call("set_limit(%s, %s, %s)", name, amount, interval(per))
            assert changed == ((amount, per) != (old.amount, old.per))
        else:
            query = "alter_queue(%s, rate_limit => %s, rate_interval => %s, max_running => %s)"
            self.call(query, name[-1], amount, interval(per), self.rng.choice([10, 20]))
        self.limits[name] = old.changed(self.now, amount, per)

    def pause(self) -> None:
        names = self.rng.sample(NAMED, self.rng.choice([1, 2]))
        duration = self.rng.choice([0, 0, 0, SECOND, 3 * SECOND, inf])
        self.call("pause_limits(%s, %s)", names, interval(duration))
        self.limits |= {name: self.limits[name].paused(self.now, duration) for name in names}

    # Checks

    def check_view(self) -> None:
        rows = self.conn.execute("select name, amount, per, used, paused from named_limits")
        for name, amount, per, used, paused in rows:
            limit = self.limits[name]
            assert (amount, per) == (limit.amount, interval(limit.per))
            assert paused == (self.now < limit.paused_until), f"{name} is {limit}"
            least, most = limit.least_used(self.now), limit.most_used(self.now)
            assert least <= used <= most, f"{name} has used {used}, not {least} to {most}"

    def drain(self) -> None:
        """The line only delays: consumers that follow claim_delay_ms get every job."""
        self.call("pause_limits(%s, '0')", [*NAMED])
        self.limits |= {name: self.limits[name].paused(self.now, 0) for name in NAMED}
        last_start = self.now
        while busy := [queue for queue, jobs in self.jobs.items() if jobs]:
            before = dict(self.jobs)
            for queue in busy:
                self.claim(queue)
            if self.jobs != before:
                last_start = self.now
                continue
            # An abandoned place lapses a second after its job would have fitted.
            assert self.now < last_start + 3 * max(PERS), f"no claim returns {self.jobs}"
            delays = [self.call("claim_delay_ms(%s, 60000)", queue) for queue in busy]
            self.set_clock(self.now + 1000 * max(min(delays), 1))


def simulate(conn: Connection, seed: int, runs: int, steps: int = 150) -> Counter[str]:
    counts: Counter[str] = Counter()
    for number in range(runs):
        counts += Simulation(conn, 1000 * seed + number).run(steps)
    return counts
