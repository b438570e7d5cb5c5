"""Under load, the jobs of a group run one at a time and in enqueue order.

Each group has a single producer. The transaction that claims a job inserts its group into the table
`busy`, and the one that finishes the job deletes that row.
"""

from functools import partial

import pytest

from harness.load.actors import rows
from support.postgres.sql import scalar

pytestmark = pytest.mark.lab

TABLES = """
create table public.busy (group_key text primary key, job_id bigint);
create table public.started (seq serial, group_key text, job_id bigint)
"""
CLAIM = """
with claimed as (
  select job_id, token, group_key from claim('q', 'w', %s)
), recorded as (
  insert into public.started (group_key, job_id)
  select group_key, job_id from claimed where token = 1 order by job_id
), slots as (
  insert into public.busy as b select group_key, job_id from claimed
  on conflict (group_key) do update set job_id = b.job_id where b.job_id = excluded.job_id
  returning b.job_id
)
select m.job_id, m.token, p.job_id is not null from claimed m left join slots p using (job_id)
"""


def produce(groups, conn, rng):
    with conn.transaction(force_rollback=rng.random() < 0.1):
        for group in rng.choices(groups, k=rng.randint(1, 3)):
            conn.execute("select enqueue('q', group_key => %s)", [group])


def consume(outcomes, conn, rng):
    roll_back = rng.random() < 0.1
    with conn.transaction(force_rollback=roll_back):
        jobs = rows(conn, CLAIM, rng.randint(1, 4))
    assert all(has_slot for _, _, has_slot in jobs), "two jobs of a group ran at once"
    if roll_back:
        return
    for job_id, token, _ in jobs:
        function = rng.choice(["ack", "ack", "ack", "ack", "retry", "release", "dead_letter"])
        with conn.transaction():
            outcome = scalar(conn, f"select {function}(%s, %s)", job_id, token)
            if outcome in ("acked", "dead"):
                conn.execute("delete from public.busy where job_id = %s", [job_id])
        outcomes.append(outcome)


def test_one_at_a_time_and_in_order(conn, pool):
    conn.execute("select pgq_sql.create_queue('q', retry_delay => '1 ms', max_attempts => 3)")
    conn.execute(TABLES)
    outcomes = []
    actors = {
        "producer 1": (1, partial(produce, ["a", "b", "c"])),
        "producer 2": (1, partial(produce, ["d", "e"])),
        "claimer": (4, partial(consume, outcomes)),
    }

    with pool.running(actors):
        pool.sleep(4)
        pool.wait_for_growth(outcomes, 100)

    assert set(outcomes) == {"acked", "dead", "retried", "released"}
    groups = rows(conn, "select array_agg(job_id order by seq) from started group by group_key")
    assert len(groups) == 5
    for (ids,) in groups:
        assert ids == sorted(set(ids))
    assert scalar(conn, "select count from pgq_sql.sweep() where task = 'stranded'") == 0
