"""Each call returns the same rows or the same error through a router as on one server."""

import re
from dataclasses import replace
from datetime import datetime

import psycopg
import pytest

from pgq_sql import Client, VersionMismatch, router
from pgq_sql.router import _catalog
from pgq_sql.router._generate import generate
from pgq_sql.router._routes import FUNCTIONS, VIEWS, Rejected
from support.guards import assert_lists

# Queues a, b and c are on shards 0, 1 and 2, and limits la and lc with queues a and c.
# @n is the id of the nth job that a call returned.
# Jobs are added in shard order, so that both sides sort them alike.
CALLS = """
create_queue('a', keep_done => '1 day', options => '{"max_backlog": 100}')
create_queue('b', keep_done => '1 day 2 hours', dead_group => 'block', retry_jitter => '[0.5,1]')
create_queue('c.dead')
create_queue('c', dead_letter_queue => 'c.dead')
create_queue('c')
create_queue(null)
alter_queue('b', retry_factor => 1.2345678901234567)
alter_queue('b', options => '{"x": 1}')
enqueue('a', '{"text": "é''\\\\"}', run_at => '2100-02-03 04:05:06.789+02')
enqueue('b', delay => '1 hour', dedup_key => 'k', options => '{"external_id": "x"}')
enqueue('b', dedup_key => 'k')
enqueue_many('b', array['1', 'null']::jsonb[], group_keys => array['g', null])
enqueue_tree('{"queue": "b", "payload": {"queue": "a"}, "children": [{}, {}]}')
enqueue('b', depends_on => array[@4], run_at => '2100-02-03Z')
enqueue_many('c', array['1', '2']::jsonb[])
enqueue('missing')
enqueue(null)
enqueue('b', priority => 99999)
enqueue('b', parent_id => -1)
enqueue('b', depends_on => '{{-1},{-2}}')
enqueue_many('b', array['1']::jsonb[], options => '{"items": [{"parent_id": "x"}]}')
enqueue_tree('{"queue": "b", "children": 1}')
enqueue_tree('[]')
get_job(@8)
get_job(-1)
get_job(null)
get_job_by_external_id('b', 'x')
get_external_ids(@2)
signal(@2, 'paid', '{"by": "é"}')
signal(@2, 'paid')
signal(@2, '')
signal(-1, 'paid')
explain_signal(@2, 'paid')
explain_signal(-1, 'paid')
get_waits(@2)
get_step_failures(@2)
get_retry_state(@2)
reopen_step(@2, 'ship')
signal_by_external_id('b', 'x', 'sent', '[1]')
signal_by_external_id('b', 'missing', 'sent')
get_steps(@2)
dedup_keys
release_dedup_key('b', 'k')
next_run_at('a')
reschedule(@2, '2100-01-01Z')
reschedule(@2)
reschedule(@2, delay => '1 hour')
promote(@2)
reprioritize(@2, 5)
suspend(@2)
explain_job(@2)
resume(@2)
cancel(@2)
get_result(@2)
restore_job(@2)
job_links(@5)
child_counts(array[@9, @5, @1])
count_children(array[@9, @5, @1])
child_counts('{}')
child_counts(null)
preview_cancel(array[@9, @5, @1])
preview_cancel(null)
pause_children(@5)
resume_children(@5)
child_results(@5)
get_progress(@5)
get_started_at(@5)
get_keep_dead(@5)
get_job_options(@5)
job_moved_to(@5)
cancel_tree(@6)
discard_done(@6)
dead_letter_job(@3, 'boom')
dead_letter_job(@9, 'bang')
get_job_errors(@3)
blocked_groups()
largest_groups('b')
count_substates()
estimate_jobs()
count_substates('b')
count_retrying_by_error()
count_retrying_by_error('{"queue": "b"}')
count_dead_by_error()
count_dead_by_error('b')
count_matching_by_error('{"older_than": "0"}')
count_matching('{"ended_within": "1 day"}')
count_matching('{"any_argument": 1}')
count_matching('{"needs_task": "t"}')
count_matching_by_error('{"queue": "b", "reason": "failed"}')
count_dead_letters()
queue_metrics()
stall_metrics()
backlog_limits()
crashing_jobs()
count_jobs()
count_jobs('b', 'dead')
count_jobs(state => 'x')
count_matching('{}')
count_matching('{}', 3)
count_matching('{"queue": "c"}')
count_matching('{"queue": 1}')
list_jobs()
list_jobs(n => 3)
list_jobs(after => @7, n => 2)
list_jobs(after => 9223372036854775807)
list_jobs(after => null)
list_jobs(n => 0)
list_jobs(n => null)
list_jobs('b', after => @1)
find_jobs('{"state": "ready"}', n => 3)
find_jobs('{"x": 1}')
all_jobs order by 1
jobs order by 1
dead_jobs
done_jobs order by 1
job_errors order by 1
queues order by 1
queue_options
schedule_options
unblock_group('b', 'g')
unlimited()
set_group_limits('a', 'h', 2, 5, '1 minute')
alter_group_limits('a', 'h', rate_limit => 6, reset => array['group_limit'])
pause_group('b', 'h', '2100-01-01')
pause_group('missing', 'h')
group_settings order by 1
resume_group('b', 'h')
create_limit('la', 5, '1 day 2 hours')
create_limit('la', 6, '1 day')
create_limit(null, 6, '1 day')
set_limit('lc', 7, '1 minute')
set_limit('lc', 0, '1 minute')
set_limit('a b', 1, '1 minute')
alter_queue('c', options => '{"limits": ["lc"]}')
alter_queue('c', options => '{"limits": ["missing"]}')
alter_queue('c', options => '{"limits": "la"}')
alter_queue('c', options => '{"limits": [null, 1, ["la"]]}')
pause_limit('lc', '1 hour')
pause_limit('missing')
pause_limits('{lc,la}')
pause_limits('{lc,la}')
pause_limits('{lc,null}')
pause_limits('{lc,missing}', '0')
pause_limits('{}')
pause_limits(null)
list_limits()
pause_limits('{la,lc}', '0')
named_limits order by 1
drop_limit('lc')
alter_queue('c', options => '{"limits": []}')
drop_limit('lc')
drop_limit('lc')
redrive(array[@3], dry_run => true)
redrive(queue => 'b', dry_run => true)
redrive()
discard_dead(array[@3])
redrive_queue('c.dead')
change_jobs('reschedule', '{"queue": "c", "new_delay": "0"}')
change_jobs('suspend', '{"queue": "c"}')
change_jobs('cancel', '{"state": "ready"}', 'x')
change_jobs('cancel', '{"state": "ready"}', '0:0')
change_jobs('suspend', '{"queue": "b"}', '0:' || @4, dry_run => true)
pause_queue_until('c', '2200-01-01Z')
pause_queue('c')
queue_stats('c')
alter_queue('c', options => '{"retry_for": "1 day"}')
retry_window('c')
resume_queue('c')
export_jobs('{b}') line where line like '%"end"%'
deliver_outbox('c', '{}')
deliver_outbox('c', '{1}')
subscribe('t.*', 'a')
subscribe('t.#', 'b')
subscriptions order by queue
test_routing('t.x')
publish('t.x', strict => true)
publish('t', strict => true)
publish('u')
publish('u', strict => true)
publish('t', strict => null)
unsubscribe('t.#', 'b')
schedule('s', 'b', '0 0 29 2 *')
schedule('s', 'b', '0 0 29 2 *')
schedule('s', 'c', '0 0 29 2 *')
schedule('s', 'a', 'x')
pause_schedule('s')
schedules
dormant_schedules
resume_schedule('s')
unschedule('s')
unschedule('s')
pause_schedule('s')
run_schedule('s')
next_runs('@daily', n => 2, after => '2100-02-03Z')
repair()
sweep()
sweep_queue('b')
queue_series(step => '1 hour')
queue_series('b', step => '1 hour')
task_stats()
task_stats('b')
list_workers()
workers
purge_queue('b')
purge_history('b')
begin_action('k')
end_action('k', 'done')
begin_action('k')
drop_queue('c')
drop_queue('c', true)
schema_version()
min_client_version()
""".strip().splitlines()

ID_COLUMNS = re.compile(r".*_id|waits_for")


def run(conn, call, ids):
    """Return the result of a call, with job numbers for ids and without readings of the clock."""

    def comparable(column, value):
        if isinstance(value, dict):  # A dead letter contains ids and times.
            return {k: comparable(k, v) for k, v in value.items() if not k.endswith("_at")}
        if ID_COLUMNS.fullmatch(column) and value is not None:
            if value not in ids and column != "waits_for":
                ids.append(value)
            return ids.index(value) + 1 if value in ids else value
        if column == "oldest_ready" or (isinstance(value, datetime) and value.year < 2100):
            return value is None
        return value

    call = re.sub(r"@(\d+)", lambda match: f"{ids[int(match[1]) - 1]}::bigint", call)
    try:
        cursor = conn.execute(f"select * from pgq_sql.{call}")
    except psycopg.Error as error:
        diag = error.diag
        if diag.sqlstate.startswith("42"):  # A mistake in CALLS.
            raise
        return error.sqlstate, diag.message_primary, diag.message_detail, diag.message_hint or None
    names = [column.name for column in cursor.description]
    types = [column.type_code for column in cursor.description]
    return names, types, [list(map(comparable, names, row)) for row in cursor]


@pytest.mark.fresh
def test_calls_match_one_server(cluster, conn, connect):
    for queue, shard in {"b": 1, "c": 2, "c.dead": 2}.items():
        router.place(cluster.dsn, queue, shard)
    router.place(cluster.dsn, "lc", 2, limit=True)
    shard = connect(cluster.shards[1])
    for setting in (
        "datestyle = sql, dmy",
        "extra_float_digits = -5",
        "timezone = 'Asia/Kolkata'",
        "array_nulls = off",
    ):
        shard.execute(f"alter database {shard.info.dbname} set {setting}")
    routed, routed_ids, single_ids = connect(cluster.dsn), [], []
    for call in CALLS:
        assert run(routed, call, routed_ids) == run(conn, call, single_ids), call
    assert [job_id >> 46 for job_id in routed_ids[:10]] == [0, 1, 1, 1, 1, 1, 1, 1, 2, 2]


def test_ids_as_strings_reach_their_shards(cluster):
    cluster.place("a", 1)
    cluster.place("b", 2)
    with Client(cluster.dsn) as client:
        ids = [client.enqueue(queue).job_id for queue in "ab"]
        mixed = {"ids": [ids[0], str(ids[1])]}
        assert [job.job_id for job in client.find_jobs(mixed)] == ids
        (first,) = client.change_jobs("cancel", mixed)
        assert first.next_cursor is not None
        (second,) = client.change_jobs("cancel", mixed, cursor=first.next_cursor)
        assert [first.job_id, second.job_id] == ids


def test_every_route_is_compared():
    routed = {name for name, route in FUNCTIONS.items() if not isinstance(route, Rejected)}
    compared = {re.match(r"\w+", call)[0] for call in CALLS}
    differ = {"doctor", "grant_access", "remote_subscriptions", "revoke_access", "shard_number"}
    assert_lists("the calls that this file compares", compared | differ, routed | VIEWS.keys())


def test_every_public_function_and_view_has_a_route(conn):
    with conn.transaction():
        catalog = _catalog.read(conn, "pgq_sql")
    assert_lists(
        "FUNCTIONS in router/_routes.py",
        FUNCTIONS.keys(),
        {function.name for function in catalog.functions},
    )
    assert_lists("VIEWS in router/_routes.py", VIEWS.keys(), catalog.views.keys())
    with pytest.raises(VersionMismatch, match="no route for later"):
        generate(replace(catalog, views={"later": []}), "pgq_sql")
