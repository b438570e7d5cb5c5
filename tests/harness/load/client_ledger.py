"""Compares the responses that clients received with the server's state after a fault.

A ledger in the database cannot detect a lost commit, because its entries are lost with the jobs.
This one identifies a job by a serial number in its payload, since a server that lost a commit may
reuse the job's id. A job's effect is to insert that number into the table `effect`, in the
transaction of its ack.
"""

import itertools
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

import psycopg

from harness.load.actors import QUICK_RETRIES, Producer, create_queue, rows
from harness.load.ledger import Ledger

QUEUE = "numbered"
INSERT_EFFECTS = "insert into effect select unnest(%s::bigint[])"


@dataclass
class ClientLedger(Ledger):
    """A ledger that maps job numbers to job ids and also records claims and acks."""

    numbers: Iterator[int] = field(default_factory=lambda: itertools.count(1))
    claims: list[tuple[int, int, int]] = field(default_factory=list)
    """The number, job id and token of each lease."""
    acked: dict[int, int] = field(default_factory=dict)
    """The token of the first ack that the server acknowledged, by job number."""

    def next_numbers(self, count):
        with self.lock:
            return list(itertools.islice(self.numbers, count))

    def record_claims(self, jobs):
        with self.lock:
            self.claims += [(job.payload, job.job_id, job.token) for job in jobs]

    def record_acks(self, jobs):
        with self.lock:
            for job in jobs:
                # A second ack must not hide that the job ran again after the first.
                self.acked[job.payload] = min(job.token, self.acked.get(job.payload, job.token))

    def violations(self, stored, effects):
        """Counts what must not happen even on a server that loses its latest commits."""
        return {
            "rolled-back jobs that exist": len(self.rolled_back.keys() & {*stored, *effects}),
            "completed jobs still queued": len(set(stored) & set(effects)),
            "jobs completed twice": count_duplicates(effects),
            "ids shared by two committed jobs": count_duplicates(self.committed.values()),
            "leases issued twice": count_duplicates(claim[1:] for claim in self.claims),
        }

    def losses(self, stored, effects):
        """Counts what must not happen on a server that keeps every acknowledged commit."""
        # The acked run accounts for one occurrence of a number.
        last_runs = [n for n, _, token in self.claims if n in self.acked and token >= self.acked[n]]
        return {
            "committed jobs lost": len(self.committed.keys() - {*stored, *effects}),
            "committed acks lost": len(self.acked.keys() - set(effects)),
            "jobs run again after a committed ack": count_duplicates(last_runs),
        }

    @property
    def reused_ids(self):
        """The number of ids returned to a transaction that rolled back and later issued again."""
        return len(set(self.rolled_back.values()) & set(self.committed.values()))


def count_duplicates(items):
    return sum(count > 1 for count in Counter(items).values())


def prepare(conn, lease=2):
    create_queue(conn, QUEUE, lease, **QUICK_RETRIES)
    conn.execute("create table effect (number bigint)")


def read_state(conn):
    """Returns the numbers of the live or dead jobs and those of the effects, from one snapshot."""
    query = """
        select array(select payload::bigint from pgq_sql.job
            union all select payload::bigint from pgq_sql.dead_job),
          array(select number from effect)
    """
    return rows(conn, query)[0]


def producer(ledger, client, max_batch, interval=0.0):
    """Returns an actor that enqueues batches of numbered jobs."""

    def enqueue(conn, rng):
        numbers = ledger.next_numbers(rng.choice([1, 1, 2, 5, 10, rng.randint(1, max_batch)]))
        try:
            jobs = client.enqueue_many(QUEUE, numbers, conn=conn)
        except psycopg.OperationalError:
            ledger.record_rollback(dict.fromkeys(numbers))  # their ids are unknown
            raise
        return {number: job.job_id for number, job in zip(numbers, jobs, strict=True)}

    return Producer(enqueue, ledger, rollback_rate=0.1, max_pause=0.1, interval=interval)


def claimer(ledger, client, max_batch=40):
    """Returns an actor that claims and completes jobs, but abandons 5% of its batches."""

    def consume(conn, rng):
        jobs = client.claim(QUEUE, "load", rng.randint(1, max_batch), conn=conn)
        ledger.record_claims(jobs)
        if not jobs or rng.random() < 0.05:
            time.sleep(0.01)
            return
        ids, tokens = [job.job_id for job in jobs], [job.token for job in jobs]
        with conn.transaction():
            conn.execute(INSERT_EFFECTS, [[job.payload for job in jobs]])
            acked = all(row.outcome == "acked" for row in client.ack_many(ids, tokens, conn=conn))
            if not acked:  # a lease can expire on a slow machine
                raise psycopg.Rollback
        if acked:
            ledger.record_acks(jobs)

    return consume
