"""Checks group order, limits and dependencies under concurrent transactions."""

import json
import random
import time
from dataclasses import dataclass
from datetime import timedelta
from functools import partial

from psycopg.errors import DeadlockDetected

from harness.load.actor_pool import ActorPool
from harness.load.actors import ISOLATION, Producer, SessionKiller, create_queue, job_ids
from harness.load.order_actors import (
    administer,
    claim,
    consume,
    enqueue_any,
    produce,
    resume_suspended,
    settle,
)
from harness.load.order_checks import Checker
from harness.load.order_faults import PAUSES
from harness.load.order_history import History, now
from support.postgres.sql import scalar
from support.schema.injection import inject

QUEUES = {
    "serial": {"dead_letter_queue": "letters"},
    "group-limit": {"group_limit": 3, "dead_letter_queue": "letters", "keep_done": "1 day"},
    "max-running": {"max_running": 3, "keep_done": "1 day"},
    "rate-limit": {"rate_limit": 20, "rate_interval": timedelta(milliseconds=250)},
    "ungrouped": {"dead_letter_queue": "letters"},
}


@dataclass(frozen=True)
class Plan:
    """The parameters of a run. Times are in seconds."""

    seed: int
    duration: float = 4.0
    producers: int = 8
    claimers: int = 5
    admins: int = 1
    killers: int = 1
    groups: int = 3
    """Groups per queue. They are replaced regularly, so new jobs cannot unblock a stuck one."""
    group_lifetime: float = 0.5
    backlog: int = 150
    """Producers pause while more jobs than this are unfinished."""
    longest_hold: float = 0.3
    claim_hold: float = 0.03
    """A third of the claims stay open up to this long."""
    work: float = 0.04
    produce_isolation: tuple[str, ...] = ("read committed",)
    visibility_timeout: float = 1.5
    sweeps: bool = False
    """Whether administrators call sweep(), which repairs stranded jobs and so hides them."""
    pauses: bool = False
    group_order: str = "fifo"
    stall_timeout: float = 2.5
    """How long all remaining jobs may stay parked during the drain: two maintenance intervals."""

    @classmethod
    def from_seed(cls, seed, duration):
        rng = random.Random(f"order/{seed}")
        return cls(
            seed,
            duration=duration,
            producers=rng.randint(2, 10),
            claimers=rng.randint(2, 8),
            admins=rng.choice([0, 1, 2]),
            killers=rng.choice([0, 1]),
            groups=rng.choice([1, 3, 3, 40]),
            group_lifetime=rng.choice([0.2, 0.5, 2.0]),
            backlog=rng.choice([30, 150, 600]),
            longest_hold=rng.choice([0.02, 0.3, 2.5]),
            claim_hold=rng.choice([0, 0.03, 0.2]),
            work=rng.choice([0, 0.04, 0.2]),
            produce_isolation=rng.choice([ISOLATION[:1], ISOLATION]),
            sweeps=rng.random() < 0.3,
            pauses=rng.random() < 0.5,
            # The lab gives every second seed to these runs, so they alternate.
            group_order=("fifo", "round_robin")[seed // 2 % 2],
        )


class Order:
    """One run in a freshly installed database, optionally with injected faults."""

    queues = tuple(QUEUES)

    def __init__(self, dsn, plan, *faults):
        self.plan = plan
        self.faults = faults
        self.pool = ActorPool(dsn, plan.seed, reconnect=plan.killers > 0)
        self.history = History()
        self.killer = SessionKiller()
        self.deadlocks = 0
        self.producer = Producer(
            partial(enqueue_any, self),
            self.history,
            isolation=plan.produce_isolation,
            max_calls=3,
            savepoint_rate=0.15,
            max_pause=0.05,
            longest_hold=plan.longest_hold,
        )

    def run(self):
        """Runs the actors, drains the queues, and returns the jobs or groups for each violation."""
        plan = self.plan
        roles = {
            "producer": (plan.producers, partial(self._count_deadlocks, produce)),
            "claimer": (plan.claimers, partial(self._count_deadlocks, consume)),
            "admin": (plan.admins, partial(self._count_deadlocks, administer)),
            "killer": (plan.killers, self.killer),
        }
        options = json.dumps({"group_order": plan.group_order})
        common = {"max_attempts": 1_000_000, "retry_delay": "0", "options": options}
        with self.pool.connect() as conn:
            create_queue(conn, "letters", plan.visibility_timeout)
            for name, settings in QUEUES.items():
                create_queue(conn, name, plan.visibility_timeout, **common, **settings)
            inject(conn, *self.faults, *(PAUSES if plan.pauses else []))
            with self.pool.running(roles):
                self.pool.sleep(plan.duration)
            self._drain(conn)
            self.history.unfinished = job_ids(conn, "job")
            self.history.dead = job_ids(conn, "dead_job")
        return self._violations()

    def random_destination(self, rng):
        """Returns a queue and a group key, which may be None."""
        queue = rng.choice(self.queues)
        return queue, self.random_group(queue, rng) if rng.random() < 0.8 else None

    def random_group(self, queue, rng):
        if queue == "ungrouped":
            return None  # After one grouped job, no claim of the queue would be plain.
        generation = int(now() / self.plan.group_lifetime)
        return f"{queue}/{generation}/{rng.randrange(self.plan.groups)}"

    def figures(self):
        return {
            "jobs": len(self.history.jobs),
            "leases": len(self.history.runs),
            "sessions killed": self.killer.kills,
            "deadlocks": self.deadlocks,
            **self.history.returns,
            **Checker(self.history).examined(self.queues),
        }

    def events(self, job_id):
        """Returns the events of a job and its relatives in order, for diagnosing a violation."""
        history = self.history
        jobs = [job for job in history.jobs if job_id in (job.id, job.parent)]
        related = {job_id, *(i for job in jobs for i in (job.id, job.parent, *job.depends_on))}
        events = [job for job in history.jobs if job.id in related]
        events += [event for event in history.runs + history.ends if event.job_id in related]
        return sorted(events, key=lambda event: event.sent)

    def _count_deadlocks(self, actor, conn, rng):
        """A producer that adds children to several jobs can deadlock with a batch ack of them."""
        try:
            actor(self, conn, rng)
        except DeadlockDetected:
            self.deadlocks += 1
            conn.execute("rollback")

    def _drain(self, conn):
        """Drains by claims alone, because sweep() would repair what they leave stranded."""
        deadline, last_progress = now() + 30, now()
        while now() < min(deadline, last_progress + self.plan.stall_timeout):
            conn.execute("select pgq_sql.purge_queue('letters')")
            resume_suspended(self, conn)
            for queue in self.queues:
                while now() < deadline and (runs := claim(conn, queue, 100)):
                    self.history.runs.extend(runs)
                    settle(self, conn, "ack_many", runs)
                    last_progress = now()
            all_parked = scalar(conn, "select bool_and(run_at = 'infinity') from pgq_sql.job")
            if all_parked is None:  # no job is left
                return
            if not all_parked:  # a job will become due, or its lease will expire
                last_progress = now()
            time.sleep(0.02)

    def _violations(self):
        check = Checker(self.history)
        serial = [queue for queue in self.queues if queue != "group-limit"]
        return {
            "group_limit": check.over_limit(check.by_group(*serial), 1)
            | check.over_limit(check.by_group("group-limit"), 3),
            "max_running": check.over_limit(lambda run: run.queue, 3) & {"max-running"},
            "rate_limit": check.over_rate("rate-limit", **QUEUES["rate-limit"]),
            "out of order": {i for queue in serial for i in check.out_of_order(queue)},
            "before child": check.ran_before(lambda job: check.children[job.id]),
            "before dependency": check.ran_before(
                lambda job: [check.jobs[i] for i in job.depends_on if i in check.jobs]
            ),
            "after failed dependency": check.ran_after_failed_dependency(),
            "new id": self.history.renumbered,
            "after ack": check.ran_after_ack(),
            "lost": check.lost(),
            "duplicated": check.duplicated(),
            "unexpected": set(check.runs) - set(check.jobs),
            "stranded": self.history.unfinished,
        }
