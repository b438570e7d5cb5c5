"""Between vacuums, a late batch of change_jobs costs about as much as an early one."""

import psycopg
import pytest
from psycopg.types.json import Jsonb

from support.postgres.sql import scalar
from support.schema.injection import divide, inject

pytestmark = pytest.mark.alone

BATCH, BATCHES = 50, 20
ENTRIES_READ = """select sum(pg_stat_get_xact_tuples_returned(indexrelid))
    from pg_index where indrelid in ('job'::regclass, 'dead_job'::regclass)"""


def load(conn, others, batch=BATCH):
    """Fill the queue q in bursts. Each burst is followed by `others` jobs of another queue."""
    conn.execute("set search_path = pgq_sql")
    for table in ("job", "dead_job"):
        conn.execute(f"alter table {table} set (autovacuum_enabled = off)")
    conn.execute("select create_queue(q) from unnest('{q,other,letters}'::text[]) q")
    enqueue = "select count(*) from enqueue_many(%s, array_fill(jsonb '1', array[%s::integer]))"
    for _ in range(BATCHES):
        conn.execute(enqueue, ["q", batch])
        conn.execute(enqueue, ["other", others])


def kill(conn, batch=BATCH):
    for _ in range(0, batch * BATCHES, 500):
        conn.execute(
            "select dead_letter_many(array_agg(job_id), array_agg(token)) from claim('q', 'w', 500)"
        )


def assert_constant_cost(conn, action, batch=BATCH, **job_filter):
    query = "select next_cursor from change_jobs(%s, %s, %s, %s)"
    cursor, costs = None, []
    for _ in range(BATCHES):
        with conn.transaction():
            before = scalar(conn, ENTRIES_READ)
            values = [action, Jsonb({"queue": "q"} | job_filter), cursor, batch]
            rows = conn.execute(query, values).fetchall()
            costs.append(int(scalar(conn, ENTRIES_READ) - before))
        assert len(rows) == batch
        (cursor,) = rows[0]
    # The first batch passes the entries that earlier work has left.
    assert max(costs[BATCHES // 2 :]) <= 1.25 * max(costs[1:4]), (action, costs)


def test_cancelling_while_a_snapshot_keeps_the_rows(conn, database):
    load(conn, 1)
    with psycopg.connect(database) as reader:
        reader.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        reader.execute("select")
        assert_constant_cost(conn, "cancel")


def small_batch(conn):
    """Returns a fifth of BATCH, and makes a search read a fifth as many jobs in each step."""
    inject(conn, divide("_search_jobs", 5, "first_step"))
    return BATCH // 5


def test_actions_beside_a_larger_queue(conn):
    batch = small_batch(conn)
    load(conn, 11 * batch, batch)
    assert_constant_cost(conn, "suspend", batch)
    assert_constant_cost(conn, "resume", batch)
    assert_constant_cost(conn, "reschedule", batch, new_delay="1 hour")
    assert_constant_cost(conn, "promote", batch)
    conn.execute("select alter_queue('q', max_attempts => 3)")
    assert_constant_cost(conn, "reconfigure", batch)
    kill(conn, batch)
    assert_constant_cost(conn, "redrive", batch)
    assert_constant_cost(conn, "cancel", batch)


@pytest.mark.parametrize("action", ["discard", "replay"])
def test_removing_dead_jobs(conn, action):
    batch = small_batch(conn) if action == "replay" else BATCH
    load(conn, 1, batch)
    if action == "replay":
        conn.execute("select alter_queue('q', dead_letter_queue => 'letters')")
    kill(conn, batch)
    assert_constant_cost(conn, action, batch, queue="letters" if action == "replay" else "q")
