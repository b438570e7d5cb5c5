"""Groups under load: of each one job runs at a time, and all of them in the order of enqueue.

Each group has a producer, which enqueues one job after the other. Whoever claims a job writes into
table busy in the same transaction, and whoever ends it removes that there.
"""

from __future__ import annotations

import random
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from harness.races.interleaving import staged

if TYPE_CHECKING:
    from collections.abc import Iterator

    from harness.races.interleaving import Stage
    from support.servers import Connection, Server

SECONDS = 4.0
GROUPS = 5
PRODUCERS = 2
CONSUMERS = 4
SEED = 3

TABLES = """
create table public.busy (group_key text primary key, job_id bigint);
create table public.begun (place serial, group_key text, job_id bigint)
"""
BEGIN = """
with mine as (
  select job_id, token, group_key from claim('q', 'w', %s)
), noted as (
  insert into public.begun (group_key, job_id)
  select group_key, job_id from mine where token = 1 order by job_id
), places as (
  insert into public.busy as b select group_key, job_id from mine
  on conflict (group_key) do update set job_id = b.job_id where b.job_id = excluded.job_id
  returning b.job_id
)
select m.job_id, m.token, p.job_id is not null from mine m left join places p using (job_id)
"""


@pytest.fixture
def stage(server: Server, template: str) -> Iterator[Stage]:
    with staged(server, template) as stage:
        stage.fresh("create_queue('q', retry_delay => '1 ms', max_attempts => 3)")
        stage.conn.execute(TABLES)
        yield stage


def produce(conn: Connection, number: int, until: float) -> None:
    chance = random.Random(SEED * 100 + number)
    groups = [f"g{group}" for group in range(number, GROUPS, PRODUCERS)]
    while time.monotonic() < until:
        with conn.transaction(force_rollback=chance.random() < 0.1):
            for group in chance.choices(groups, k=chance.randint(1, 3)):
                conn.execute("select enqueue('q', group_key => %s)", [group])


def consume(conn: Connection, number: int, until: float) -> Counter[str]:
    chance = random.Random(SEED * 100 + 50 + number)
    outcomes: Counter[str] = Counter()
    held: list[tuple[object, object]] = []
    while held or time.monotonic() < until:
        if not held:
            back = chance.random() < 0.1
            with conn.transaction(force_rollback=back):
                rows = conn.execute(BEGIN, [chance.randint(1, 4)]).fetchall()
            assert all(alone for _, _, alone in rows), "two of a group run at once"
            held = [] if back else [(job_id, token) for job_id, token, _ in rows]
            continue
        job_id, token = held.pop()
        how = chance.choice(["ack", "ack", "ack", "ack", "retry", "release", "dead_letter"])
        with conn.transaction():
            ((outcome,),) = conn.execute(f"select {how}(%s, %s)".encode(), [job_id, token])
            if outcome in ("acked", "dead"):
                conn.execute("delete from public.busy where job_id = %s", [job_id])
        outcomes[str(outcome)] += 1
    return outcomes


def test_one_at_a_time_and_in_order(stage: Stage) -> None:
    until = time.monotonic() + SECONDS
    with ThreadPoolExecutor(PRODUCERS + CONSUMERS) as executor:
        producers = [
            executor.submit(produce, stage.session(), number, until) for number in range(PRODUCERS)
        ]
        consumers = [
            executor.submit(consume, stage.session(), number, until) for number in range(CONSUMERS)
        ]
        for running in producers:
            running.result(SECONDS + 60)
        outcomes: Counter[str] = sum((one.result(60) for one in consumers), Counter())

    assert outcomes.keys() == {"acked", "dead", "retried", "released"}
    assert outcomes.total() > 100
    begun = stage.conn.execute("select group_key, job_id from public.begun order by place")
    latest: dict[object, int] = {}
    for group, job_id in begun:
        assert isinstance(job_id, int)
        assert job_id > latest.get(group, 0), f"job {job_id} of {group} was overtaken"
        latest[group] = job_id
    assert len(latest) == GROUPS
    assert stage.say("count from sweep() where task = 'stranded'") == 0
