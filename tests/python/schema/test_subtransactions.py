"""Calls that an application repeats in one transaction do not use a subtransaction each.

PostgreSQL caches 64 subtransaction ids per session. Beyond that, the visibility checks of other
sessions read pg_subtrans until the transaction ends.
"""

import psycopg
import pytest

from support.postgres.sql import scalar

CALLS = 40
SETUP = """
    set search_path = pgq_sql;
    select create_queue('letters');
    select create_queue('q', keep_done => '1 hour'), create_queue('other');
    select create_queue('lettered', dead_letter_queue => 'letters');
    select create_queue('stately', policy => 'stately');
    select subscribe('plain', 'q'), subscribe('policy', 'q'), subscribe('policy', 'stately');
    select schedule('tick', 'other', every => '1 day')"""
TREE = """enqueue_tree('{"queue": "q", "children": [{}, {"children": [{}]}]}')"""

# Each of these returns the id and token of the job for call number i.
NOTHING = "select 0 as id, 0 as token"
QUEUED = """
    select job_id as id, 0 as token from enqueue('q', delay => '1 hour', dedup_key => i::text,
      options => jsonb_build_object('external_id', i::text))"""
ROOT = f"select job_id as id, 0 as token from {TREE} where ordinal = 1 + 0 * i"
RUNNING = """
    select c.job_id as id, c.token
    from enqueue('q', to_jsonb(i)) e, claim('q', 'w' || e.job_id) c"""
LETTERED = RUNNING.replace("'q'", "'lettered'")
DEAD = f"select r.* from ({RUNNING}) r, dead_letter(r.id, r.token)"
LETTER = f"select r.* from ({LETTERED}) r, dead_letter(r.id, r.token)"
CANCELLED = f"select r.* from ({QUEUED}) r, cancel(r.id)"

REPEATED = [
    (NOTHING, "enqueue('q')"),
    (NOTHING, "enqueue('q', priority => i, group_key => i::text, expires_in => '1 hour')"),
    (NOTHING, "enqueue('q', dedup_key => i::text, dedup_for => '1 hour')"),
    (NOTHING, "enqueue('q', dedup_key => 'k', dedup_mode => 'debounce', dedup_for => '1 hour')"),
    (NOTHING, "enqueue('stately', dedup_key => i::text)"),
    (NOTHING, """enqueue('q', options => '{"keep_dead": "1 h", "max_run_time": "1 h"}')"""),
    (NOTHING, "enqueue('q', options => jsonb_build_object('external_id', i::text))"),
    (NOTHING, "enqueue('q', depends_on => array[(enqueue('q')).job_id])"),
    (QUEUED, "enqueue('q', dedup_key => i::text, dedup_mode => 'replace')"),
    (QUEUED, "enqueue('q', depends_on => array[id])"),
    (RUNNING, "enqueue('q', parent_id => id)"),
    (NOTHING, "enqueue_many('q', '{1,2}')"),
    (NOTHING, "enqueue_many('q', '{1,2}', dedup_keys => array['a' || i, 'b' || i])"),
    (NOTHING, TREE),
    (NOTHING, "enqueue_outbox('other', 'q')"),
    (NOTHING, "publish('plain')"),
    (NOTHING, "publish('plain', dedup_key => i::text)"),
    (NOTHING, "publish('policy')"),
    (NOTHING, "schedule('s' || i, 'other', cron => '@daily', timezone => 'Europe/Berlin')"),
    (NOTHING, "run_schedule('tick')"),
    (QUEUED, "signal(id, 'go')"),
    (QUEUED, "signal_by_external_id('q', i::text, 'go')"),
    (QUEUED, "cancel(id)"),
    (RUNNING, "cancel(id)"),
    (ROOT, "cancel(id, cascade => true)"),
    (ROOT, "cancel_tree(id)"),
    (ROOT, "pause_children(id)"),
    (QUEUED, "reschedule(id, delay => '1 day')"),
    (QUEUED, "promote(id)"),
    (QUEUED, "reprioritize(id, 5)"),
    (QUEUED, "suspend(id) || resume(id)"),
    (QUEUED, "release_dedup_key('q', i::text)"),
    (QUEUED, "dead_letter_job(id)"),
    (QUEUED, "change_jobs('cancel', '{\"queue\": \"q\"}', n => 1)"),
    (NOTHING, "pause_group('q', i::text)"),
    (RUNNING, "ack(id, token)"),
    (RUNNING, "ack_many(array[id], array[token])"),
    (RUNNING, "ack_and_keep(id, token, keep_done => '1 day')"),
    (RUNNING, "retry(id, token, 'error')"),
    (RUNNING, "release(id, token)"),
    (RUNNING, "heartbeat(id, token)"),
    (RUNNING, "dead_letter(id, token)"),
    (LETTERED, "dead_letter(id, token)"),
    (RUNNING, "save_step(id, token, 'step', '1')"),
    (RUNNING, "wait_for(id, token, 'go')"),
    (DEAD, "redrive(array[id])"),
    (DEAD, "discard_dead(array[id])"),
    (LETTER, "redrive_queue('letters', 1)"),
    (CANCELLED, "restore_job(id)"),
]


@pytest.mark.parametrize(("subject", "call"), REPEATED, ids=[call for _, call in REPEATED])
def test_repeated_call(conn, subject, call):
    conn.execute(SETUP)
    conn.execute(f"""
        create temp table subject as
        select i, s.* from generate_series(1, {CALLS}) i, lateral ({subject} offset 0) s;
        create temp table marker ()""")
    marker = "insert into marker default values returning -age(xmin)"
    with conn.transaction():
        conn.execute("select pg_current_xact_id()")
        assert conn.execute(f"select {call} from subject order by i").rowcount >= CALLS
        # A new subtransaction shows how many ids have been assigned since the transaction's own.
        with conn.transaction():
            used = scalar(conn, marker)
    assert used < CALLS / 2


@pytest.mark.parametrize(
    ("node", "sqlstate", "detail"),
    [
        ('{"priority": "high"}', "22023", "tree.children[2]"),
        ('{"queue": "missing"}', "JQ001", 'tree.children[2]: queue "missing"'),
        ('{"depends_on": [99]}', "JQ003", "tree.children[2]: job 99"),
        ('{"depends_on": [2]}', "JQ004", "tree.children[2]: job 4 cannot depend on job 2"),
        (
            '{"dedup_key": "k", "dedup_mode": "replace"}',
            "JQ004",
            "tree.children[2]: job 1, parent 2",
        ),
    ],
)
def test_error_of_a_tree_names_the_node(conn, node, sqlstate, detail):
    conn.execute(SETUP)
    conn.execute("select enqueue('q', dedup_key => 'k')")
    with pytest.raises(psycopg.Error) as raised:
        conn.execute("select enqueue_tree(%s)", [f'{{"queue": "q", "children": [{{}}, {node}]}}'])
    assert (raised.value.sqlstate, raised.value.diag.message_detail) == (sqlstate, detail)


def test_error_after_a_tree_names_no_node(conn):
    conn.execute(SETUP)
    with pytest.raises(psycopg.Error) as raised:
        conn.execute(f"select {TREE}; select enqueue('q', parent_id => 99)")
    assert raised.value.diag.message_detail == "job 99"
