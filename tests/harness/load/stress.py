"""Checks that concurrent transactions cannot lose, duplicate or strand a job of a plain queue."""

import random
from dataclasses import dataclass, replace
from functools import partial

from harness.load import stress_actors as actors
from harness.load.actor_pool import ActorPool
from harness.load.actors import ISOLATION, Producer, SessionKiller, create_queue, job_ids, rows
from harness.load.stress_faults import PAUSES
from harness.load.stress_ledger import SkippedJob, StressLedger
from support.schema.injection import NO_SWEEP, inject


@dataclass(frozen=True)
class Plan:
    """The parameters of a run. Times are in seconds."""

    seed: int
    duration: float = 4.0
    producers: int = 6
    claimers: int = 4
    holders: int = 0
    """Sessions that hold a snapshot or an idle transaction."""
    killers: int = 0
    """Sessions that terminate or cancel producers and claimers."""
    sweepers: int = 0
    renewers: int = 0
    """Sessions that send heartbeats for the leases of other sessions."""
    longest_hold: float = 0.8
    """A fifth of the producers' transactions stay open up to this long."""
    produce_isolation: tuple[str, ...] = ("read committed", *ISOLATION)
    claim_isolation: tuple[str, ...] = ("read committed",)
    claim_rollback: float = 0.15
    retry: float = 0.1
    release: float = 0.1
    work: float = 0.1
    """Half of the batches take up to this long."""
    abandon: float = 0.0
    """The probability that a claimer never settles a batch."""
    visibility_timeout: float = 600.0
    max_attempts: int = 1_000_000
    priorities: tuple[int, ...] = (0, 0, 0, 7)
    sweeps: bool = True
    """Disabling sweeps exposes watermark bugs, because nothing recovers a skipped job."""
    pauses: bool = False
    """Whether to inject random pauses into the engine's race windows."""
    drain_timeout: float = 30.0
    stop_at_violation: bool = False

    @classmethod
    def from_seed(cls, seed, duration):
        rng = random.Random(f"plan/{seed}")
        sweeps = rng.random() < 0.4
        plan = cls(
            seed,
            duration=duration,
            producers=rng.randint(2, 14),
            claimers=rng.randint(1, 12),
            holders=rng.choice([0, 0, 1, 3]),
            killers=rng.choice([0, 0, 1]),
            renewers=rng.choice([0, 1, 3]),
            longest_hold=rng.choice([0.05, 0.3, 0.8, 1.5]),
            produce_isolation=rng.choice([ISOLATION[:1], ISOLATION]),
            claim_isolation=rng.choice([ISOLATION[:1], ISOLATION[:2], ISOLATION]),
            claim_rollback=rng.choice([0, 0.15, 0.4]),
            retry=rng.choice([0, 0.1, 0.3]),
            release=rng.choice([0, 0.1, 0.3]),
            work=rng.choice([0, 0.1, 0.5]),
            priorities=rng.choice([(0,), (0, 0, 0, 7), tuple(range(-3, 8))]),
            sweeps=sweeps,
            pauses=rng.random() < 0.5,
        )
        if not sweeps:
            return plan
        return replace(
            plan,
            longest_hold=rng.choice([plan.longest_hold, 4.0]),
            sweepers=rng.choice([0, 0, 1]),
            abandon=rng.choice([0, 0.1, 0.3]),
            visibility_timeout=rng.choice([0.2, 0.5, 600.0]),
            max_attempts=rng.choice([3, 1_000_000]),
        )


class Stress:
    """One run in a freshly installed database, optionally with injected faults."""

    def __init__(self, dsn, plan, *faults):
        self.plan = plan
        self.faults = faults
        self.pool = ActorPool(dsn, plan.seed, reconnect=plan.killers > 0)
        self.ledger = StressLedger(sweeps=plan.sweeps)
        self.killer = SessionKiller()
        self.producer = Producer(
            partial(actors.enqueue, self),
            self.ledger,
            isolation=plan.produce_isolation,
            max_calls=4,
            savepoint_rate=0.2,
            max_pause=min(0.15, plan.longest_hold),
            longest_hold=plan.longest_hold,
        )

    def run(self):
        """Runs the actors, drains the queue, and returns the job ids for each violation."""
        plan = self.plan
        roles = {
            "producer": (plan.producers, partial(actors.produce, self)),
            "claimer": (plan.claimers, partial(actors.consume, self)),
            "renewer": (plan.renewers, partial(actors.renew, self)),
            "watcher": (1, partial(actors.watch, self)),
            "holder": (plan.holders, actors.hold),
            "sweeper": (plan.sweepers, actors.sweep),
            "killer": (plan.killers, self.killer),
        }
        with self.pool.connect() as conn:
            self._prepare(conn)
            with self.pool.running(roles):
                self.pool.sleep(
                    plan.duration,
                    until=lambda: plan.stop_at_violation and self.ledger.has_early_violation(),
                )
            actors.drain(self, conn)
            self._record_final_state(conn)
        return self.ledger.violations()

    def figures(self):
        return {
            "jobs": len(self.ledger.committed),
            "jobs rolled back": len(self.ledger.rolled_back),
            "leases": len(self.ledger.claims),
            "sessions killed": self.killer.kills,
        }

    def events(self, job_id):
        """Returns what the ledger holds about a job, for diagnosing a violation."""
        ledger = self.ledger
        records = {"lease": ledger.leases, "acks": ledger.acked, "visible by": ledger.visible_by}
        events = [
            f"token {token}, {name}: {value}"
            for name, by_lease in records.items()
            for (other, token), value in by_lease.items()
            if other == job_id
        ]
        return [*events, f"dead: {job_id in ledger.dead}, skipped: {ledger.skipped.get(job_id)}"]

    def _prepare(self, conn):
        plan = self.plan
        settings = {"max_attempts": plan.max_attempts, "retry_delay": "0"}
        create_queue(conn, actors.QUEUE, plan.visibility_timeout, **settings)
        # Faults come first, because one that redefines a function would remove its pauses.
        inject(conn, *self.faults)
        if not plan.sweeps:
            inject(conn, NO_SWEEP)
        if plan.pauses:
            inject(conn, *PAUSES)

    def _record_final_state(self, conn):
        not_running = """
            select id, case when token = 0 then enqueued_at else run_at end, run_at, token
            from pgq_sql.job where (lease_until > clock_timestamp()) is not true
        """
        for job_id, *position in rows(conn, not_running):
            self.ledger.skipped.setdefault(job_id, SkippedJob(*position))
        self.ledger.unfinished = job_ids(conn, "job")
        self.ledger.dead = job_ids(conn, "dead_job")
