"""Checks two named limits that three queues share, while consumers are killed."""

import json
import time
from collections import Counter
from collections.abc import Callable
from itertools import count, cycle
from pathlib import Path
from random import Random
from typing import Any

from psycopg.rows import class_row
from psycopg.types.json import Jsonb

from harness.load import limit_checks as checks
from harness.load.actor_pool import ActorPool
from harness.load.actors import QUICK_RETRIES, Producer, create_queue
from harness.load.chaos import ChaosWorker
from harness.load.limit_consumers import QUEUES
from support.postgres.servers import Connection
from support.postgres.sql import scalar
from support.schema.injection import inject, trigger

CONSUMERS = ("threads", "tasks", "minimal", "minimal")
AMOUNTS = {"requests": 12, "tokens": 1000}
"""The largest amounts. An administrator lowers them from time to time."""
BACKLOG = 5
"""The producer fills each queue to this number of jobs."""
STARVED = 10 * AMOUNTS["tokens"]
"""A job has starved if newer jobs used more tokens than this before its first claim.

It follows up to four jobs of its queue, and each can lose about two windows to the other queues.
"""

# Times in seconds.
PER, WINDOW = 0.5, 0.55
LEASE = 2
MEAN_KILL_INTERVAL = 5
STALL_TIMEOUT = 30

TABLES = """
create table claimed (
  id bigserial, job_id bigint, payload jsonb, enqueued_at timestamptz, at timestamptz,
  claim xid8 default pg_current_xact_id(), began timestamptz default statement_timestamp(),
  returned timestamptz default clock_timestamp());
create index on claimed (job_id);
create table changed (
  id serial primary key, names text[], amount bigint, duration float,
  began timestamptz default statement_timestamp(), committed timestamptz default 'infinity')
"""
RECORDERS = [
    # A lease begins at the time that the claim has read. pop has a fixed lease.
    trigger(
        "after update on job",
        f"""insert into public.claimed (job_id, payload, enqueued_at, at)
        values (new.id, new.payload, new.enqueued_at, new.lease_until
          - case new.worker when 'pop' then interval '1 hour' else interval '{LEASE} s' end);""",
        when="old.lease_until is null and new.lease_until is not null",
    ),
    # A claim that postpones a suspect leases it and releases it at once. No consumer receives it.
    trigger(
        "after update on job",
        "delete from public.claimed where job_id = new.id and claim = pg_current_xact_id();",
        when="old.lease_until is not null and new.lease_until is null",
    ),
]
"""They take the costs from the payload, and read neither the header nor a table of the limits."""

CLAIMS = """
select (payload -> 'number')::bigint as number, payload -> 'costs' as costs,
  date_part('epoch', enqueued_at) as enqueued_at, date_part('epoch', began) as began,
  date_part('epoch', at) as at, date_part('epoch', returned) as returned
from claimed order by claimed.at, id
"""
CHANGES = """
select names, amount, duration, date_part('epoch', began) as began,
  date_part('epoch', committed) as committed
from changed where %s = any (names) order by id
"""
NUMBERS = "select array(select (payload -> 'number')::bigint from pgq_sql.{})"


def control(
    conn: Connection,
    names: list[str],
    *,
    amount: int | None = None,
    duration: float | None = None,
    hold: float = 0,
) -> None:
    """Sets the amount of one limit, or pauses limits. The transaction lasts `hold` seconds."""
    with conn.transaction():
        record = "insert into changed (names, amount, duration) values (%s, %s, %s) returning id"
        change = scalar(conn, record, names, amount, duration)
        if amount is None:
            pause = "select pgq_sql.pause_limits(%s, %s::float * interval '1 s')"
            conn.execute(pause, [names, duration])
        else:
            conn.execute(f"select pgq_sql.set_limit(%s, %s, '{PER} s')", [*names, amount])
        time.sleep(hold)
    conn.execute("update changed set committed = clock_timestamp() where id = %s", [change])


def administer(conn: Connection, rng: Random) -> None:
    """Only one may run, because the checks assume that changes do not overlap."""
    time.sleep(rng.uniform(0, 2))
    names, hold = rng.sample([*AMOUNTS], rng.choice([1, 2])), rng.choice([0, 0.05])
    if rng.random() < 0.5:
        amount = AMOUNTS[names[0]] * rng.choice([2, 3, 4, 4]) // 4
        control(conn, names[:1], amount=amount, hold=hold)
        return
    duration = rng.choice([None, 0.1, 0.4, 0.8])
    control(conn, names, duration=duration, hold=hold)
    if duration is None or rng.random() < 0.3:
        control(conn, names, duration=0.01)  # This must not shorten the pause.
        time.sleep(rng.uniform(0, 0.6))
        # This also ends a pause whose session was lost in the crash.
        control(conn, [*AMOUNTS], duration=0, hold=hold)


def enqueue(
    conn: Connection, queue: str, number: int, costs: dict[str, int], group: str | None = None
) -> None:
    """The header omits a cost of 1, which is the default."""
    payload = {"number": number, "costs": costs, "fails": number % 10 == 0}
    headers = {"cost": {name: cost for name, cost in costs.items() if cost != 1}}
    conn.execute(
        "select pgq_sql.enqueue(%s, %s, headers => %s, group_key => %s)",
        [queue, Jsonb(payload), Jsonb(headers), group],
    )


class Limits:
    """One run in a freshly installed database."""

    def __init__(self, dsn: str, seed: int) -> None:
        self.seed = seed
        self.pool = ActorPool(dsn, seed)
        self.producer = Producer(self._fill_queues, rollback_rate=0.05, interval=0.05)
        self.figures: Counter[str] = Counter()
        self.failed_consumers: list[str] = []
        """Describes the consumers that exited unasked."""
        self._numbers = count(1)

    def prepare(self, conn: Connection) -> None:
        conn.execute(TABLES)
        inject(conn, *RECORDERS)
        for name, amount in AMOUNTS.items():
            control(conn, [name], amount=amount)
        for queue in QUEUES:
            options: dict[str, Any] = {"limits": [*AMOUNTS]}
            if queue == "round_robin":
                options["group_order"] = queue
            create_queue(
                conn, queue, LEASE, keep_done="1 day", options=json.dumps(options), **QUICK_RETRIES
            )

    def run(
        self, seconds: float, log_folder: Path, crash: Callable[[], None]
    ) -> dict[str, list[Any]]:
        """Runs the load with a call of `crash` halfway, drains the queues and checks them."""
        rng, names = Random(f"limits/{self.seed}"), count()
        with self.pool.connect() as conn:
            self.prepare(conn)

        def start(kind: str) -> ChaosWorker:
            name = f"{kind}-{self.seed}-{next(names)}"
            module = "harness.load.limit_consumers"
            return ChaosWorker(self.pool.dsn, kind, name, log_folder, module)

        def kill(consumer: ChaosWorker) -> None:
            if consumer.poll() is not None:
                self.failed_consumers.append(consumer.describe())
            consumer.close()

        consumers = [start(kind) for kind in CONSUMERS]
        kills = max(len(consumers), round(seconds / MEAN_KILL_INTERVAL))
        try:
            with self.pool.running({"producer": (1, self.producer), "admin": (1, administer)}):
                for number, index in zip(range(kills), cycle(range(len(consumers)))):
                    self.pool.sleep(seconds / kills * rng.uniform(0.5, 1.5))
                    kill(consumers[index])
                    consumers[index] = start(CONSUMERS[index])
                    self.figures["consumers killed"] += 1
                    if number == kills // 2:
                        crash()
                        self.figures["server crashes"] += 1
            with self.pool.connect() as conn:
                control(conn, [*AMOUNTS], duration=0)
                self._drain(conn)
        finally:
            for consumer in consumers:
                kill(consumer)
        with self.pool.connect() as conn:
            return self.violations(conn)

    def _fill_queues(self, conn: Connection, rng: Random) -> dict[int, str]:
        """The grouped queue has only cheap jobs, which could starve the expensive ones."""
        jobs = {}
        for queue in QUEUES:
            queued = scalar(conn, "select count(*) from pgq_sql.jobs where queue = %s", queue)
            for _ in range(BACKLOG - queued):
                tokens = rng.choice([0, 1, rng.randint(2, 150), rng.randint(2, 150)])
                if queue != "grouped" and rng.random() < 0.1:
                    tokens = rng.choice([400, 900, 1000, 1500])
                costs = {"requests": rng.choice([0, 1, 1, 1, 2]), "tokens": tokens}
                group = None if queue == "plain" else rng.choice("abcd")
                number = next(self._numbers)
                enqueue(conn, queue, number, costs, group)
                jobs[number] = queue
        return jobs

    def _drain(self, conn: Connection) -> None:
        """Waits until the queues are empty, or no job has ended for STALL_TIMEOUT."""

        def left() -> int:
            return int(scalar(conn, "select count(*) from pgq_sql.job"))

        while before := left():
            self.pool.sleep(STALL_TIMEOUT, until=lambda: left() != before)
            if left() == before:
                return

    def violations(self, conn: Connection) -> dict[str, list[Any]]:
        """Returns the offending claims or job numbers for each violation."""
        claims = conn.cursor(row_factory=class_row(checks.Claim)).execute(CLAIMS).fetchall()
        found: dict[str, list[Any]] = {"window": [], "pause": []}
        figures = self.figures
        for name in AMOUNTS:
            changes = conn.cursor(row_factory=class_row(checks.Change)).execute(CHANGES, [name])
            history = changes.fetchall()
            loads = list(checks.loads(claims, history, name, WINDOW))
            found["window"] += [(name, load, claim) for claim, load in loads if load > 1]
            found["pause"] += [(name, claim) for claim in checks.during_pause(claims, history)]
            figures[f"claims that left less than 10% of {name}"] = sum(x > 0.9 for _, x in loads)
            figures["pauses"] += sum(c.amount is None and c.duration != 0 for c in history)
            figures["changes of limits"] += sum(c.amount is not None for c in history[1:])
        waits = list(checks.waits(claims, "tokens"))
        found["starved"] = [(tokens, claim) for claim, tokens in waits if tokens > STARVED]

        committed = self.producer.ledger.committed
        acked = scalar(conn, NUMBERS.format("done_job where outcome = 'acked'"))
        finished = {claim.number for claim in claims} & set(acked)
        found["unfinished"] = scalar(conn, NUMBERS.format("job"))
        found["lost"] = sorted(committed.keys() - finished - set(found["unfinished"]))
        figures["jobs committed"] = len(committed)
        figures["claims"] = len(claims)
        figures["claims after a job's first"] = len(claims) - len(waits)
        figures["claims of oversized jobs"] = sum(
            claim.costs["tokens"] > AMOUNTS["tokens"] for claim in claims
        )
        figures["most tokens that newer jobs used while a job waited"] = max(
            (tokens for _, tokens in waits), default=0
        )
        return found
