"""One cell of the matrix: fresh queues, the job "x" under test, and a clock that the test sets."""

from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from itertools import count

import psycopg
from psycopg.rows import namedtuple_row

from pgq_sql import Client, QueueNotFound

SECOND, MINUTE, HOUR, DAY = (timedelta(seconds=n) for n in (1, 60, 3600, 86400))
LEASE, BACKOFF = 30 * SECOND, 10 * SECOND
LIMIT, AMOUNT = "tokens", 1000
"""The named limit of the features that have one. Its window outlasts every operation."""
QUEUE = {
    "keep_done": timedelta(0),
    "max_attempts": 10,
    "visibility_timeout": LEASE,
    "retry_backoff": "fixed",
    "retry_delay": BACKOFF,
    "retry_jitter": (1, 1),
}

# A table holds the time, because a move opens its own sessions.
CLOCK = """
    create schema clock;
    create table clock.reading as select now();
    create or replace function pgq_sql._now() returns timestamptz language sql volatile
    return (select now from clock.reading)"""


class Shards:
    """Two installations that share a clock. It changes only in `advance`."""

    def __init__(self, stack, dsns):
        self.clients = [stack.enter_context(Client(dsn)) for dsn in dsns]
        self.conns = [
            stack.enter_context(psycopg.connect(dsn, autocommit=True, row_factory=namedtuple_row))
            for dsn in dsns
        ]
        self.dsns, self.router, self.numbers = dsns, None, count()
        self.now = datetime(2100, 1, 1, 12, tzinfo=UTC)
        for conn in self.conns:
            conn.execute(CLOCK)
        self.advance(SECOND)

    def advance(self, duration):
        self.now += duration
        for conn in self.conns:
            conn.execute("update clock.reading set now = %s", [self.now])


@contextmanager
def shards_with_clock(dsns):
    with ExitStack() as stack:
        yield Shards(stack, dsns)


@dataclass
class Expected:
    """What the views must report about the job. Operations update it."""

    enqueued_at: datetime
    run_at: datetime | None
    """The job is due at this time. None if it only has to be due now."""
    attempt: int
    failed_at: list
    fate: str = "kept"
    """kept, replaced, restored, redriven, done, cancelled, dead or removed."""
    fate_at: datetime | None = None
    claims: int = 0
    lease_expired: bool = False
    copied: bool = False
    discarded: bool = False
    key_released: bool = False
    whole_tree: bool = False
    """The operation applied to the job's parent too."""
    rescheduled: bool = False
    waited: bool = False
    """The job has waited for a signal, which frees its slot in a tenant."""
    backed_off: bool = False
    """An operation has retried the job with a delay, which also frees that slot."""
    released_after_failure: bool = False
    """The job has failed without using an attempt, so it is retrying."""
    had_child: bool = False
    """An operation gave the job a child, which has finished."""
    parked_on_child: bool = False
    cleared: bool = False
    """restart_attempts was called, so the job is no longer a suspect."""
    retry_due: datetime | None = None
    """The job has ended, and its last attempt was due at this time."""

    @property
    def left_its_position(self):
        """A new parent or a rescheduled job joins its group again, unless it has started."""
        return (self.parked_on_child or self.rescheduled) and not self.claims

    @property
    def live(self):
        return self.fate == "kept" or self.restarted

    @property
    def restarted(self):
        return self.fate in ("replaced", "restored", "redriven")


class Cell:
    """The job is in the queue `q`. Linked jobs are in `side`, and dead letters in `letters`."""

    def __init__(self, shards, feature, job_options):
        self.shards, self.feature, self.shard = shards, feature, 0
        number = next(shards.numbers)
        self.q, self.side, self.letters = self.queues = [
            f"{name}{number}" for name in ("q", "side", "letters")
        ]
        self.settings = QUEUE | feature.queue
        self.options = job_options | feature.job
        self.expected = None

    @property
    def now(self):
        return self.shards.now

    @property
    def client(self):
        return self.shards.clients[self.shard]

    def advance(self, duration):
        self.shards.advance(duration)

    def rows(self, query, *values):
        return self.shards.conns[self.shard].execute(query, values).fetchall()

    def create_queues(self):
        for queue in (self.side, self.letters):
            self.client.create_queue(queue, **QUEUE)
        if "dead_letter_queue" in self.settings:
            self.settings["dead_letter_queue"] = self.letters
        if "limits" in self.settings.get("options", ()):
            self.rows("select pgq_sql.create_limit(%s, %s, %s)", LIMIT, AMOUNT, DAY)
        self.client.create_queue(self.q, **self.settings)

    def start(self):
        """Create the queues and the jobs of the feature."""
        self.create_queues()
        self.feature.before_enqueue(self)
        self.client.enqueue(self.q, "x", **self.options)
        self.expected = Expected(
            self.now, self.feature.due(self.now), self.options.get("attempt", 0), []
        )
        self.feature.after_enqueue(self)
        self.advance(SECOND)

    def job(self, payload="x"):
        """Return the row of all_jobs that has a payload, or None."""
        query = "select * from pgq_sql.all_jobs where queue = any (%s) and payload #>> '{}' = %s"
        rows = self.rows(query, self.queues, payload)
        assert len(rows) <= 1, "a job is in exactly one place"
        return rows[0] if rows else None

    def letter(self):
        rows = self.rows("select * from pgq_sql.jobs where queue = %s", self.letters)
        return next((row for row in rows if row.payload["payload"] == "x"), None)

    def state(self, payload="x"):
        return getattr(self.job(payload), "state", None)

    def add(self, payload, **options):
        """Enqueue another job in `q`, and return the outcome."""
        return self.client.enqueue(self.q, payload, **options).outcome

    def make_ready(self):
        """Remove what the job waits for, and expect a claim."""
        if not self.expected.claims:
            self.feature.before_claim(self)
        self.expected.claims += 1
        self.expected.attempt += 1

    def claim(self):
        """Claim the job, and let a second pass."""
        self.make_ready()
        (job,) = self.client.claim(self.q, "worker")
        assert (job.payload, job.attempt) == ("x", self.expected.attempt)
        assert job.lease_until == self.now + self.feature.lease
        self.advance(SECOND)
        return job

    def run_round(self, queue=None):
        """Claim and ack all claimable jobs, and return their payloads."""
        jobs = self.client.claim(queue or self.q, "worker", 10)
        for job in jobs:
            assert self.client.ack(job.job_id, job.token, "result") == "acked"
        return [job.payload for job in jobs]

    def run_rounds(self):
        """Let every retry become due. Return the payloads of each claim, as in "ab c"."""
        self.advance(MINUTE)
        return " ".join(map("".join, iter(self.run_round, [])))

    def payloads_before(self, time):
        """Return the payloads of all jobs that can run just before a time, and change nothing."""
        conn, payloads = self.shards.conns[self.shard], []
        query = """
            select c.payload, pgq_sql.ack(c.job_id, c.token)
            from unnest(%s::text[]) q, pgq_sql.claim(q, 'worker', 10) c"""
        with conn.transaction(force_rollback=True):
            conn.execute("update clock.reading set now = %s", [time - timedelta(microseconds=1)])
            while jobs := self.rows(query, self.queues):
                payloads += [job.payload for job in jobs]
        return payloads

    def end_jobs(self):
        """Cancel the live jobs and discard the dead ones."""
        live = "select job_id from pgq_sql.jobs where queue = any (%s) order by job_id desc"
        for (job_id,) in self.rows(live, self.queues):
            self.client.cancel(job_id, cascade=True)
        for queue in (self.q, self.side):
            self.client.discard_dead(queue=queue)

    def drop_queues(self, shard):
        client = self.shards.clients[shard]
        for queue in self.queues:
            with suppress(QueueNotFound):
                client.drop_queue(queue, force=True)

    def drop_limits(self):
        for conn in self.shards.conns:
            conn.execute("select pgq_sql.drop_limit(name) from pgq_sql.list_limits()")
