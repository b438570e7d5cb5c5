"""A mixed load for as long as one likes, with faults, and a snapshot that is held in its middle.

Producers note what they enqueue in the transaction that does it, and consumers what they have
done in the transaction of their ack. So the books can be balanced in the database at the end.
"""

from __future__ import annotations

import random
import time
from collections import Counter
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING

import psycopg

from harness.load.actor_pool import Stage
from support.servers import install, wait_until
from support.sql import scalar

if TYPE_CHECKING:
    from harness.load.actor_pool import Actor
    from support.private_server import PrivateServer
    from support.servers import Connection

BACKLOG = 5000
"""Producers pause while there are more jobs."""

BOOKS = """
create table wanted (job_id bigint);
create table effect (job_id bigint);
"""

QUEUES = {
    "plain": "",
    "kept": "keep_done => '1 min'",
    "lines": "group_limit => 2",
    "trees": "",
    "ticks": "",
}
"""By name, their settings."""

LOADS = {
    "batches": (
        "enqueue_many('plain', array_fill('{\"n\": 1}'::jsonb, '{100}'),"
        " priorities => array(select i % 3 from generate_series(1, 100) i))"
    ),
    "delays": (
        "enqueue_many('kept', array_fill('{\"n\": 2}'::jsonb, '{50}'),"
        " delays => array(select random() * interval '5 s' from generate_series(1, 50)))"
    ),
    "groups": (
        "enqueue_many('lines', array_fill('{\"n\": 3}'::jsonb, '{50}'),"
        " group_keys => array(select 'g' || (random() * 200)::int from generate_series(1, 50)))"
    ),
    "trees": ('enqueue_tree(\'{"queue": "trees", "children": [{}, {}, {"children": [{}, {}]}]}\')'),
    "keys": "enqueue('plain', dedup_key => 'k' || (random() * 20)::int, dedup_for => '1 s')",
}
"""What producers do, each as often as the others."""

SAMPLE = """
select (select count(*) from effect),
  pg_total_relation_size('pgq_sql.job'),
  (select sum(pg_total_relation_size(oid))::bigint from pg_class
   where relnamespace = 'pgq_sql'::regnamespace and relkind = 'r')
"""


BALANCE = {
    "jobs": "select count(*) from wanted",
    "runs by the schedule": (
        "select count(*) from (select job_id from effect except select job_id from wanted) t"
    ),
    "jobs lost": (
        "select count(*) from (select job_id from wanted except select job_id from effect) l"
    ),
    "effects doubled": "select count(*) - count(distinct job_id) from effect",
    "jobs dead": "select count(*) from pgq_sql.dead_job",
}


@dataclass
class Course:
    """What was seen as time went on, in seconds and bytes."""

    at: list[float] = field(default_factory=list)
    done: list[int] = field(default_factory=list)
    job_table: list[int] = field(default_factory=list)
    all_tables: list[int] = field(default_factory=list)
    restarts: list[float] = field(default_factory=list)
    held: tuple[float, float] = (0, 0)
    """When there was a snapshot; a new one after a crash."""

    def size(self, part: float) -> int:
        """MB of all tables at a part of the time."""
        return round(self.all_tables[min(round(part * len(self.at)), len(self.at) - 1)] / 1e6)

    def rate(self, start: float, end: float) -> float:
        """Jobs a second in a part of the time: 0 is its beginning, 1 its end."""
        first, last = (min(round(p * len(self.at)), len(self.at) - 1) for p in (start, end))
        return (self.done[last] - self.done[first]) / (self.at[last] - self.at[first])


class Soak(Stage):
    """One run on a server of its own."""

    def __init__(self, private: PrivateServer, dbname: str, seed: int, duration: float) -> None:
        server = private.server
        super().__init__(server.dsn(dbname, server.owner), seed, deadly=True)
        self.private = private
        self.duration = duration
        self.course = Course()
        self.calls: Counter[str] = Counter()
        self._backlog = 0
        self._began = 0.0

    def run(self, *, restarts: int) -> dict[str, int]:
        """Play, let all come to its end, and answer what is wrong."""
        install(self.dsn)
        with psycopg.connect(self.dsn, autocommit=True) as conn:
            conn.execute(BOOKS)
            for name, settings in QUEUES.items():
                options = ", ".join(["visibility_timeout => '5 s'", *filter(None, [settings])])
                conn.execute(f"select pgq_sql.create_queue('{name}', {options})".encode())
            conn.execute("select pgq_sql.schedule('tick', 'ticks', every => '1 s')")
        cast: dict[str, tuple[int, Actor]] = {
            "producer": (2, self.produce),
            "claimer": (4, self.consume),
            "killer": (1, self.torment),
            "sampler": (1, self.sample),
            "reader": (1, self.hold_a_snapshot),
            "operator": (int(restarts > 0), partial(self.restart, restarts)),
        }
        self._began = time.monotonic()
        self.play(cast, self.duration, lambda: False)
        return self._balance()

    def produce(self, conn: Connection, rng: random.Random) -> None:
        if self._backlog > BACKLOG:
            time.sleep(0.05)
            return
        load = rng.choice([*LOADS])
        conn.execute(
            f"with made as (select * from pgq_sql.{LOADS[load]})"
            " insert into wanted select job_id from made"
            " where coalesce(to_jsonb(made) ->> 'outcome', 'inserted') = 'inserted'".encode()
        )
        self.calls[load] += 1

    def consume(self, conn: Connection, rng: random.Random) -> None:
        queue = rng.choice([*QUEUES])
        claimed = conn.execute("select job_id, token from pgq_sql.claim(%s, 'soak', 100)", [queue])
        jobs = claimed.fetchall()
        if not jobs:
            time.sleep(0.01)
            return
        failed = [job for job in jobs if rng.random() < 0.03]
        done = [job for job in jobs if job not in failed]
        if failed:
            conn.execute(
                "select pgq_sql.retry(u.id, u.token, delay => '1 s')"
                " from unnest(%s::bigint[], %s::bigint[]) u (id, token)",
                [[i for i, _ in failed], [token for _, token in failed]],
            )
        conn.execute(
            "insert into effect select job_id from pgq_sql.ack_many(%s::bigint[], %s::bigint[])"
            " where outcome = 'acked'",
            [[i for i, _ in done], [token for _, token in done]],
        )

    def torment(self, conn: Connection, rng: random.Random) -> None:
        self.kill(conn, rng)
        time.sleep(rng.uniform(0, 2))

    def restart(self, times: int, _conn: Connection, _rng: random.Random) -> None:
        """A crash of the server, so many times in all."""
        due = (len(self.course.restarts) + 1) / (times + 1) * self.duration
        if time.monotonic() - self._began > due and len(self.course.restarts) < times:
            self.course.restarts.append(time.monotonic() - self._began)
            self.private.restart("immediate")
        time.sleep(0.1)

    def hold_a_snapshot(self, conn: Connection, _rng: random.Random) -> None:
        """In the middle third, as a backup or a report would."""
        now = time.monotonic() - self._began
        if not self.duration / 3 < now < self.duration * 2 / 3:
            time.sleep(0.1)
            return
        since = self.course.held[0] or now
        conn.execute("begin isolation level repeatable read")
        while self.going() and now < self.duration * 2 / 3:
            conn.execute("select from wanted limit 1")
            self.course.held = (since, now)
            time.sleep(0.1)
            now = time.monotonic() - self._began
        conn.execute("commit")

    def sample(self, conn: Connection, _rng: random.Random) -> None:
        (sizes,) = conn.execute(SAMPLE).fetchall()
        done, job_table, all_tables = (int(str(size)) for size in sizes)
        self._backlog = number(conn, "select count(*) from pgq_sql.job")
        self.course.at.append(time.monotonic() - self._began)
        self.course.done.append(done)
        self.course.job_table.append(job_table)
        self.course.all_tables.append(all_tables)
        time.sleep(min(1.0, self.duration / 50))

    def _balance(self) -> dict[str, int]:
        """No more faults: all has to come to its end, and to be there once."""
        with psycopg.connect(self.dsn, autocommit=True) as conn:
            conn.execute("select pgq_sql.unschedule('tick')")
            rng = random.Random(self.seed)

            def is_empty() -> bool:
                self.consume(conn, rng)
                return scalar(conn, "select count(*) from pgq_sql.job") == 0

            wait_until(is_empty, 120, message="an empty queue")
            return {name: number(conn, query) for name, query in BALANCE.items()}


def number(conn: Connection, query: str) -> int:
    value = scalar(conn, query)
    assert isinstance(value, int)
    return value
