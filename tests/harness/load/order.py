"""One run of many producers and claimers on queues with groups, limits and trees.

`Plan` says who takes part, `order_actors` what they do, `order_checks` what must not come of it.
"""

from __future__ import annotations

import random
import time
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Any

import psycopg
from psycopg.errors import DeadlockDetected

from harness.load.actor_pool import Stage
from harness.load.order_actors import administer, claim, consume, produce, settle
from harness.load.order_checks import Checker
from harness.load.order_faults import SLOW_SPOTS
from harness.load.order_history import History, now
from harness.load.stress_actors import rows
from support.injection import inject
from support.sql import scalar

if TYPE_CHECKING:
    from collections.abc import Callable

    from harness.load.actor_pool import Actor
    from harness.load.stress_faults import Change
    from support.servers import Connection

    OrderActor = Callable[["Order", Connection, random.Random], None]

QUEUES = {
    "in-turn": "",
    "three-at-a-time": "group_limit => 3",
    "three-in-all": "max_running => 3",
    "twenty-a-moment": "rate_limit => 20, rate_interval => '250 ms'",
}
"""By name, their settings."""


@dataclass(frozen=True)
class Plan:
    """What a run is made of. Times are in seconds."""

    seed: int
    duration: float = 4.0
    producers: int = 8
    claimers: int = 5
    admins: int = 1
    killers: int = 1
    groups: int = 3
    """Of each queue, for an era. Then come others: what is stranded in these stays so."""
    era: float = 0.5
    backlog: int = 150
    """Producers pause while there are more jobs."""
    longest_hold: float = 0.3
    claim_hold: float = 0.03
    """A third of the claims stay open up to this long."""
    work: float = 0.04
    produce_isolation: tuple[str, ...] = ("read committed",)
    visibility_timeout: float = 1.5
    sweeps: bool = False
    """Whether the administrator sweeps; else what waits in vain shows."""
    slow_spots: bool = False
    patience: float = 2.5
    """How long all that are left may wait for others, once all is quiet: two housekeepings."""

    @classmethod
    def drawn(cls, seed: int, duration: float) -> Plan:
        """A plan that a seed chooses."""
        rng = random.Random(f"order/{seed}")
        return cls(
            seed,
            duration=duration,
            producers=rng.randint(2, 10),
            claimers=rng.randint(2, 8),
            admins=rng.choice([0, 1, 2]),
            killers=rng.choice([0, 1]),
            groups=rng.choice([1, 3, 3, 40]),
            era=rng.choice([0.2, 0.5, 2.0]),
            backlog=rng.choice([30, 150, 600]),
            longest_hold=rng.choice([0.02, 0.3, 2.5]),
            claim_hold=rng.choice([0, 0.03, 0.2]),
            work=rng.choice([0, 0.04, 0.2]),
            produce_isolation=rng.choice(
                [("read committed",), ("read committed", "repeatable read", "serializable")]
            ),
            sweeps=rng.random() < 0.3,
            slow_spots=rng.random() < 0.5,
        )

    def __str__(self) -> str:
        """What differs from the usual."""
        usual = Plan(self.seed)
        told = (f"{k}={v}" for k, v in vars(self).items() if v != getattr(usual, k))
        return f"seed={self.seed} " + " ".join(told)


class Order(Stage):
    """A run of a plan against a fresh database with the schema."""

    queues = tuple(QUEUES)

    def __init__(self, dsn: str, plan: Plan, *changes: Change) -> None:
        super().__init__(dsn, plan.seed, deadly=plan.killers > 0)
        self.plan = plan
        self.changes = changes
        self.history = History()
        self.deadlocks = 0

    def run(self) -> Order:
        """To the end: the actors stop, and one last claimer takes all that can be had."""
        with psycopg.connect(self.dsn, autocommit=True) as conn:
            for name, settings in QUEUES.items():
                conn.execute(
                    "select pgq_sql.create_queue(%s, max_attempts => 1000000, retry_delay => '0',"
                    " visibility_timeout => make_interval(secs => %s)"
                    f"{', ' * bool(settings)}{settings})".encode(),
                    [name, self.plan.visibility_timeout],
                )
            for change in [*self.changes, *(SLOW_SPOTS if self.plan.slow_spots else [])]:
                inject(conn, change)
            plan = self.plan
            cast: dict[str, tuple[int, Actor]] = {
                "producer": (plan.producers, partial(self._try, produce)),
                "claimer": (plan.claimers, partial(self._try, consume)),
                "admin": (plan.admins, partial(self._try, administer)),
                "killer": (plan.killers, self.kill),
            }
            self.play(cast, plan.duration, lambda: False)
            self._drain(conn)
            self.history.left = {i for (i,) in rows(conn, "select id from pgq_sql.job")}
            self.history.dead = {i for (i,) in rows(conn, "select id from pgq_sql.dead_job")}
        return self

    def _try(self, actor: OrderActor, conn: Connection, rng: random.Random) -> None:
        """A producer who adds to several jobs, in any order, can meet a batch that ends them."""
        try:
            actor(self, conn, rng)
        except DeadlockDetected:
            self.deadlocks += 1
            conn.execute("rollback")

    def place(self, rng: random.Random) -> tuple[str, str | None]:
        """A queue and one of its groups, or none."""
        queue = rng.choice(self.queues)
        return queue, self.group(queue, rng) if rng.random() < 0.8 else None

    def group(self, queue: str, rng: random.Random) -> str:
        return f"{queue}, {int(now() / self.plan.era)}, {rng.randrange(self.plan.groups)}"

    def backlog(self) -> int:
        """About how many jobs there are."""
        history = self.history
        return len(history.jobs) - len(history.ends)

    def _drain(self, conn: Connection) -> None:
        """Only by claims: `sweep` would mend what they have left behind."""
        ends, quiet_since = now() + 30, now()
        while now() < min(ends, quiet_since + self.plan.patience):
            for queue in self.queues:
                while runs := claim(self, conn, queue, 100):
                    self.history.runs.extend(runs)
                    settle(self, conn, "ack_many", runs)
                    quiet_since = now()
            # Null if there are none. Others are due later, or their leases run out.
            all_wait = scalar(conn, "select bool_and(run_at = 'infinity') from pgq_sql.job")
            if all_wait is None:
                return
            if not all_wait:
                quiet_since = now()
            time.sleep(0.02)

    def faults(self) -> dict[str, set[Any]]:
        checker = Checker(self.history)
        in_turn = [queue for queue in self.queues if queue != "three-at-a-time"]
        return {
            "group_limit": checker.crowded(checker.group(*in_turn), 1)
            | checker.crowded(checker.group("three-at-a-time"), 3),
            "max_running": checker.crowded(
                lambda run: run.queue if run.queue == "three-in-all" else None, 3
            ),
            "overtaken": {i for queue in in_turn for i in checker.overtaken(queue)},
            "before its children": checker.early(lambda job: checker.children[job.id]),
            "before what it depends on": checker.early(
                lambda job: [checker.jobs[i] for i in job.depends_on if i in checker.jobs]
            ),
            "in vain": checker.in_vain(),
            "again": checker.again(),
            "lost": checker.lost(),
            "doubled": checker.doubled(),
            "unexpected": set(checker.runs) - set(checker.jobs),
            "stranded": self.history.left,
            "rate_limit": checker.too_fast("twenty-a-moment", 20, timedelta(milliseconds=250)),
        }

    def figures(self) -> dict[str, int]:
        history = self.history
        return {
            "jobs": len(history.jobs),
            "runs": len(history.runs),
            "ends": len(history.ends),
            "dead": len(history.dead),
            "kills": self.kills,
            "deadlocks": self.deadlocks,
        }

    def explain(self, most: int = 5) -> None:
        """Prints what befell the jobs that are at fault."""
        history = self.history
        for fault, ids in self.faults().items():
            for found in sorted(ids)[:most]:
                print(f"  {fault}: {found}")
                jobs = [job for job in history.jobs if found in (job.id, job.parent)]
                named = {found, *(i for job in jobs for i in (job.id, job.parent, *job.depends_on))}
                events: list[tuple[float, object]] = [
                    *((job.begun, job) for job in history.jobs if job.id in named),
                    *((run.sent, run) for run in history.runs if run.job_id in named),
                    *((end.sent, end) for end in history.ends if end.job_id in named),
                ]
                for _, event in sorted(events, key=lambda e: e[0]):
                    print(f"    {event}")
