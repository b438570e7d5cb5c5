"""Policies under random load: never more jobs of a key than its queue's policy has room for."""

from __future__ import annotations

import random
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from support.sql import scalar

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.fixtures import Connect
    from support.servers import Connection

SECONDS = 2.0
PRODUCERS, WORKERS = 4, 4
KEYS = ("null", "'a'", "'b'")

# What a policy has no room for, seen in one snapshot. What was redriven is let in, and waits.
TOO_MANY = {
    "short": "token = 0 and redrives is null",
    "singleton": "lease_until > clock_timestamp()",
    "stately": "token = 0 and redrives is null",
    "exclusive": "redrives is null",
}
RUNNING = "lease_until > clock_timestamp()"
COUNT = """
select coalesce(max(n), 0) from (
  select count(*) as n from pgq_sql.job where {} group by coalesce(group_key, dedup_key)) k"""


class Crew:
    """Producers, workers and a watcher; each call is a transaction, of which some roll back."""

    def __init__(self, connect: Callable[[], Connection], policy: str) -> None:
        self.connect = connect
        self.policy = policy
        self.until = time.monotonic() + SECONDS
        self.done: Counter[str] = Counter()
        self.looks: list[tuple[int, int]] = []

    def produce(self, number: int) -> None:
        draw, conn = random.Random(number), self.connect()
        while time.monotonic() < self.until:
            with conn.transaction(force_rollback=draw.random() < 0.2):
                put = f"select outcome from pgq_sql.enqueue('q', dedup_key => {draw.choice(KEYS)})"
                self.done[str(scalar(conn, put))] += 1
                time.sleep(draw.choice([0, 0, 0.01]))

    def work(self, number: int) -> None:
        draw, conn = random.Random(100 + number), self.connect()
        ends = ["ack", "ack", "retry", "release", "dead_letter"]
        while time.monotonic() < self.until:
            jobs = conn.execute("select job_id, token from pgq_sql.claim('q', 'w', 2)").fetchall()
            for job in jobs:
                end = f"select pgq_sql.{draw.choice(ends)}(%s, %s)"
                self.done[str(scalar(conn, end, *job))] += 1
            if draw.random() < 0.1:
                back = "select count(*) from pgq_sql.redrive(queue => 'q', n => 2)"
                self.done["redriven"] += int(str(scalar(conn, back)))

    def watch(self) -> None:
        conn = self.connect()
        queries = [COUNT.format(what) for what in (TOO_MANY[self.policy], RUNNING)]
        while time.monotonic() < self.until:
            many, running = (int(str(scalar(conn, query))) for query in queries)
            self.looks.append((many, 0 if self.policy == "short" else running))


@pytest.mark.parametrize("policy", TOO_MANY)
def test_no_race_makes_room(connect: Connect, conn: Connection, policy: str) -> None:
    conn.execute(
        "select pgq_sql.create_queue('q', policy => %s, retry_delay => '0', max_attempts => 50)",
        [policy],
    )
    crew = Crew(connect, policy)
    with ThreadPoolExecutor(PRODUCERS + WORKERS + 1) as threads:
        running = [threads.submit(crew.produce, n) for n in range(PRODUCERS)]
        running += [threads.submit(crew.work, n) for n in range(WORKERS)]
        running.append(threads.submit(crew.watch))
        for one in running:
            one.result(SECONDS + 60)

    print(f"{policy}: {len(crew.looks)} looks, {dict(crew.done)}")
    assert len(crew.looks) > 5
    assert {looks for looks in crew.looks if max(looks) > 1} == set()
    assert {"inserted", "acked", "retried", "dead", "redriven"} <= crew.done.keys()
    # Nobody is left waiting.
    for _ in range(10_000):
        if not scalar(conn, "select count(*) from pgq_sql.pop('q', 100)"):
            break
    assert scalar(conn, "select count(*) from pgq_sql.job") == 0
