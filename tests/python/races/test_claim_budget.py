"""The queues of one settle_and_claim share a budget, and one that disappears is no error."""

import pytest

from support.postgres.sql import scalar
from support.schema.injection import BLOCK, blocked_call, inject, insert_at

LOCKS = "select count(*) from pg_locks where pid = pg_backend_pid() and locktype = 'advisory'"
GROUPED = """
select count(*) from pgq_sql.enqueue_many(%s, array_fill('1'::jsonb, array[%s::int]),
  group_keys => array(select 'g' || generate_series(1, %s::int)))"""
CLAIM = """
select queue from pgq_sql.settle_and_claim(%s::text[], 'w', %s, limits => %s::int[])"""


def create(conn, queues, groups, options="{}"):
    """Creates queues in which each group has one job."""
    names = [f"t.{number}" for number in range(queues)]
    for name in names:
        conn.execute("select pgq_sql.create_queue(%s, options => %s)", [name, options])
        conn.execute(GROUPED, [name, groups, groups])
    return names


def claim(conn, queues, n, limits=None):
    """Returns the queue of each claimed job, and the number of advisory locks of the call."""
    with conn.transaction():
        rows = conn.execute(CLAIM, [queues, n, limits]).fetchall()
        return [queue for (queue,) in rows], scalar(conn, LOCKS)


@pytest.mark.parametrize("order", ["fifo", "round_robin"])
def test_queues_share_their_group_locks(conn, order):
    create(conn, 12, 100, f'{{"group_order": "{order}"}}')
    claimed, locks = claim(conn, ["t.*"], 1200)
    assert len(claimed) >= 100
    assert locks < 700
    assert scalar(conn, "select pgq_sql.claim_delay_ms('t.*')") == 1


def test_each_element_with_a_limit_gets_a_share(conn):
    names = create(conn, 8, 100)
    claimed, locks = claim(conn, names, 800, [100] * 8)
    assert set(claimed) == set(names)
    assert locks < 700


@pytest.mark.lab
def test_idle_queues_with_limits_do_not_hide_the_last_queue(conn):
    names = [f"t.{number}" for number in range(510)]
    conn.execute(
        "select pgq_sql.create_queue(n, max_running => 1) from unnest(%s::text[]) n", [names]
    )
    conn.execute("select pgq_sql.enqueue(%s)", [names[-1]])
    claimed, locks = claim(conn, names, 1)
    assert claimed == names[-1:]
    assert locks < 200


def test_queues_share_the_jobs_that_claims_may_update(conn):
    conn.execute("""
        select pgq_sql.create_queue(name), (select count(*) from pgq_sql.enqueue_many(
          name, array_fill('1'::jsonb, '{3100}')))
        from unnest('{t.0,t.1,t.2}'::text[]) name;
        update pgq_sql.job set last_error = 'lease expired';
        insert into pgq_sql.suspect select id, 1, 1, now() - interval '1 day' from pgq_sql.job""")
    assert claim(conn, ["t.0", "t.1", "t.2"], 2)[0] == ["t.0"]
    untouched = "select count(*) from pgq_sql.jobs where queue = 't.2' and state = 'ready'"
    assert scalar(conn, untouched) == 3100
    assert scalar(conn, "select pgq_sql.claim_delay_ms('t.2')") == 1


@pytest.mark.fresh
def test_queue_dropped_after_it_matched_a_pattern(conn, connect):
    create(conn, 2, 1)
    conn.execute("select pgq_sql.create_queue('mails'), pgq_sql.enqueue('mails')")
    job_id, token = conn.execute("select job_id, token from pgq_sql.claim('mails', 'w')").fetchone()
    inject(conn, insert_at("claim matched queue", BLOCK))
    call = f"""
        select array_agg(coalesce(queue, outcome))
        from pgq_sql.settle_and_claim('{{t.*}}', 'w', 5, '{{{job_id}}}', '{{{token}}}')"""
    with blocked_call(conn, connect(), call) as blocked:
        conn.execute("select pgq_sql.drop_queue('t.0', force => true)")
    assert blocked.end() == ["acked", "t.1"]


@pytest.mark.fresh
def test_a_queue_that_is_created_during_a_claim(conn, connect):
    inject(conn, insert_at("claim missing queue", BLOCK))
    call = "select array_agg(queue) from pgq_sql.claim('late', 'w')"
    with blocked_call(conn, connect(), call) as blocked:
        conn.execute("select pgq_sql.create_queue('late'), pgq_sql.enqueue('late')")
    assert blocked.end() == ["late"]
