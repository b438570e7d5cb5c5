"""Actors and helpers that the scenarios share."""

import time
from collections.abc import Callable
from dataclasses import dataclass, field

import psycopg
from psycopg.errors import SerializationFailure

from harness.load.ledger import Ledger

ISOLATION = ("read committed", "repeatable read", "serializable")


@dataclass
class Producer:
    """An actor that runs one enqueueing transaction and records its outcome in the ledger."""

    enqueue: Callable
    """Enqueues jobs, given a connection and a random generator. Returns their ledger entries."""
    ledger: Ledger = field(default_factory=Ledger)
    isolation: tuple[str, ...] = ("read committed",)
    max_calls: int = 1
    """The maximum number of `enqueue` calls in a transaction, not counting discarded ones."""
    savepoint_rate: float = 0.0
    """The probability that a call is preceded by one that is rolled back to a savepoint."""
    rollback_rate: float = 0.15
    max_pause: float = 0.0
    """30% of the calls are followed by a pause of up to this many seconds."""
    longest_hold: float = 0.0
    """20% of the transactions then stay open for up to this many seconds."""
    interval: float = 0.0
    """Seconds between transactions."""

    def __call__(self, conn, rng):
        """Returns the jobs that were committed."""
        time.sleep(self.interval)
        jobs = {}
        record = self.ledger.record_rollback
        try:
            begin(conn, rng.choice(self.isolation))
            for _ in range(rng.randint(1, self.max_calls)):
                if rng.random() < self.savepoint_rate:
                    self._enqueue_and_discard(conn, rng)
                jobs |= self.enqueue(conn, rng)
                maybe_sleep(rng, 0.3, self.max_pause)
            maybe_sleep(rng, 0.2, self.longest_hold)
            if rng.random() < self.rollback_rate:
                raise psycopg.Rollback
            # Detect a session that ended during the pauses: its jobs are not in doubt.
            conn.execute("select")
            record = self.ledger.record_in_doubt
            conn.execute("commit")
            record = self.ledger.record_commit
            return jobs
        except (psycopg.Rollback, SerializationFailure):
            record = self.ledger.record_rollback
            conn.execute("rollback")
            return {}
        finally:
            record(jobs)

    def _enqueue_and_discard(self, conn, rng):
        conn.execute("savepoint discarded")
        self.ledger.record_rollback(self.enqueue(conn, rng))
        conn.execute("rollback to savepoint discarded")


@dataclass
class SessionKiller:
    """An actor that terminates a producer's or claimer's session, or cancels its statement."""

    max_interval: float = 0.3
    kills: int = 0

    def __call__(self, conn, rng):
        function = rng.choice(["pg_terminate_backend", "pg_cancel_backend"])
        self.kills += conn.execute(
            f"select {function}(pid) from pg_stat_activity where datname = current_database()"
            " and application_name in ('load producer', 'load claimer') order by random() limit 1"
        ).rowcount
        time.sleep(rng.uniform(0, self.max_interval))


def maybe_sleep(rng, probability, max_seconds):
    if rng.random() < probability:
        time.sleep(rng.uniform(0, max_seconds))


def begin(conn, isolation):
    conn.execute(f"begin isolation level {isolation}")


def rows(conn, query, *params):
    return conn.execute(query, params).fetchall()


def columns(leases):
    """Converts (job id, token) pairs to the two arrays that the batch functions take."""
    return [job_id for job_id, _ in leases], [token for _, token in leases]


def job_ids(conn, table):
    return {job_id for (job_id,) in rows(conn, f"select id from pgq_sql.{table}")}


def create_queue(conn, name, lease, **settings):
    """Creates a queue with a visibility timeout of `lease` seconds."""
    settings["visibility_timeout"] = f"{lease} s"
    arguments = ", ".join(f"{setting} => %s" for setting in settings)
    conn.execute(f"select pgq_sql.create_queue(%s, {arguments})", [name, *settings.values()])


QUICK_RETRIES = {"max_attempts": 1000, "retry_delay": "100 ms", "retry_backoff": "fixed"}
"""Queue settings under which an interrupted job soon runs again and is not dead-lettered."""
