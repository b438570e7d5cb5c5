"""What clients were told, held against what the server knows after a crash.

`chaos_ledger` counts in the database, which forgets its notes together with what they are about.
A job is known here by a number in its payload: a server that has forgotten that it gave an id may
give it again. What a job does is to put its number into `effect`, in the transaction of its ack.
"""

from __future__ import annotations

import itertools
import threading
import time
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import psycopg

if TYPE_CHECKING:
    import random

    from pgq_sql import Client, Job
    from support.servers import Connection

QUEUE = "receipts"
EFFECT = "insert into effect select unnest(%s::bigint[])"

Known = tuple[Collection[int], Sequence[int]]
"""The numbers of the jobs that are in the queue or dead, and of the effects."""


@dataclass
class Receipts:
    """Written by all clients, under `lock`."""

    lock: threading.Lock = field(default_factory=threading.Lock)
    numbers: Iterable[int] = field(default_factory=lambda: itertools.count(1))
    made: dict[int, int] = field(default_factory=dict)
    """The id of each job whose commit was acknowledged."""
    unmade: dict[int, int] = field(default_factory=dict)
    """Of those that were rolled back, or whose session ended before the commit was sent."""
    unsure: dict[int, int] = field(default_factory=dict)
    """Of those whose commit was sent, and not answered."""
    claims: list[tuple[int, int, int]] = field(default_factory=list)
    """What claims answered: number, id, token."""
    acked: dict[int, int] = field(default_factory=dict)
    """By number, with which token."""

    def draw(self, count: int) -> list[int]:
        with self.lock:
            return list(itertools.islice(self.numbers, count))

    def note(self, kind: dict[int, int], jobs: dict[int, int]) -> None:
        with self.lock:
            kind.update(jobs)

    def claimed(self, jobs: Collection[Job]) -> None:
        with self.lock:
            self.claims += [(job.payload, job.job_id, job.token) for job in jobs]

    def ended(self, jobs: Collection[Job]) -> None:
        """Their acks have committed, and we were told."""
        with self.lock:
            self.acked.update((job.payload, job.token) for job in jobs)

    def wrong(self, known: Known) -> dict[str, int]:
        """What must not be, also where a server may forget what it acknowledged last."""
        live, effects = set(known[0]), Counter(known[1])
        return {
            "jobs that were rolled back and are there": len(
                self.unmade.keys() & (live | effects.keys())
            ),
            "jobs that are done and wait": len(live & effects.keys()),
            "jobs done twice": twice(effects),
            "ids given twice": twice(Counter(self.made.values())),
            "leases given twice": twice(Counter((n, token) for _, n, token in self.claims)),
        }

    def forgotten(self, known: Known) -> dict[str, int]:
        """What must not be where it keeps all that it acknowledged."""
        done = set(known[1])
        # The run that was acked is one of these.
        late = Counter(n for n, _, token in self.claims if token >= self.acked.get(n, token + 1))
        return {
            "acknowledged jobs lost": len(self.lost(known)),
            "acknowledged acks forgotten": len(self.acked.keys() - done),
            "jobs that ran again after an acknowledged ack": twice(late),
        }

    def lost(self, known: Known) -> set[int]:
        """Acknowledged jobs of which there is no trace."""
        return self.made.keys() - set(known[0]) - set(known[1])

    @property
    def reused(self) -> int:
        """Ids that a client saw before its transaction came to nothing, and another got."""
        return len(set(self.unmade.values()) & set(self.made.values()))


def twice(counts: Counter[Any]) -> int:
    """How many are there more than once."""
    return sum(count > 1 for count in counts.values())


def prepare(conn: Connection, *, visibility_timeout: str = "2 s") -> None:
    """Make the queue and the table of effects."""
    conn.execute(
        "select pgq_sql.create_queue(%s, max_attempts => 1000, retry_delay => '100 ms',"
        " retry_backoff => 'fixed', visibility_timeout => %s::interval)",
        [QUEUE, visibility_timeout],
    )
    conn.execute("create table effect (number bigint)")


def known(conn: Connection) -> Known:
    """What the server knows."""
    with conn.transaction():
        conn.execute("set transaction isolation level repeatable read")
        live = conn.execute(
            "select payload::bigint from pgq_sql.job"
            " union all select payload::bigint from pgq_sql.dead_job"
        ).fetchall()
        done = conn.execute("select number from effect").fetchall()
    return [int(str(n)) for (n,) in live], [int(str(n)) for (n,) in done]


def produce(
    receipts: Receipts, client: Client, conn: Connection, rng: random.Random, most: int
) -> None:
    """A transaction that enqueues, and perhaps dawdles, or is rolled back."""
    numbers = receipts.draw(rng.choice([1, 1, 2, 5, 10, rng.randint(1, most)]))
    dawdles, gives_up = rng.random() < 0.3, rng.random() < 0.1
    jobs = dict.fromkeys(numbers, 0)  # whose ids nobody has seen
    try:
        conn.execute("begin")
        made = client.enqueue_many(QUEUE, numbers, conn=conn)
        jobs = {number: one.job_id for number, one in zip(numbers, made, strict=True)}
        if dawdles:
            time.sleep(rng.uniform(0, 0.1))
        if gives_up:
            receipts.note(receipts.unmade, jobs)
            conn.execute("rollback")
            return
        conn.execute("select")  # tells whether the session still is
    except psycopg.OperationalError:
        receipts.note(receipts.unmade, jobs)
        raise
    try:
        conn.execute("commit")
    except psycopg.OperationalError:
        receipts.note(receipts.unsure, jobs)
        raise
    receipts.note(receipts.made, jobs)


def consume(receipts: Receipts, client: Client, conn: Connection, rng: random.Random) -> None:
    """Claim some jobs, and do them; sometimes leave them to their leases."""
    jobs = client.claim(QUEUE, "receipts", rng.randint(1, 40), conn=conn)
    receipts.claimed(jobs)
    if not jobs:
        time.sleep(0.01)
        return
    if rng.random() < 0.05:
        return
    ids, tokens = [job.job_id for job in jobs], [job.token for job in jobs]
    with conn.transaction():
        conn.execute(EFFECT, [[job.payload for job in jobs]])
        outcomes = {one.outcome for one in client.ack_many(ids, tokens, conn=conn)}
        if outcomes != {"acked"}:
            # A lease has run out, on a slow machine.
            raise psycopg.Rollback
    if outcomes == {"acked"}:
        receipts.ended(jobs)
