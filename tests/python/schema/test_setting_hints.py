"""The error for a setting in the wrong place or with a wrong value suggests a remedy."""

import psycopg
import pytest

from pgq_sql import UnknownOption

ARGUMENT = "It is an argument of alter_queue, create_queue, enqueue, enqueue_many,"
JOB_OPTION = "It is a key in the options of jobs, as in enqueue."
QUEUE_OPTION = "It is a key in the options of queues, as in create_queue."
SPELLING = "Check its spelling"
ENQUEUE = "enqueue('q', options => %s)"
ALTER = "alter_queue('q', options => %s)"
BATCH = "enqueue_many('q', array['1']::jsonb[], options => %s)"
DECLARE = "declare_schedules('app', array[%s::jsonb])"
MISPLACED = [
    (ENQUEUE, '{"max_attempts": 3}', ARGUMENT),
    (ENQUEUE, '{"group_order": "fifo"}', QUEUE_OPTION),
    (ENQUEUE, '{"items": []}', "options of batches, as in enqueue_many."),
    (ENQUEUE, '{"cron": "@daily"}', "It is an argument of schedule, next_runs."),
    (ENQUEUE, '{"next_claim": true}', "It is a key in the options of settle_and_claim."),
    (ENQUEUE, '{"queue": "q"}', " and others."),
    (ENQUEUE, '{"on_failure": {"queue": "q", "keep_dead": "1 h"}}', JOB_OPTION),
    (ENQUEUE, '{"on_failure": {"queue": "q", "options": {"max_attempts": 3}}}', ARGUMENT),
    (ENQUEUE, '{"max_atempts": 3}', SPELLING),
    (ENQUEUE, '{"next_cursor": 3}', SPELLING),  # A result column.
    (ALTER, '{"on_failure": {"queue": "q"}}', JOB_OPTION),
    (ALTER, '{"keep_done": "1 h"}', "It is an argument of alter_queue, create_queue"),
    (BATCH, '{"items": [{"retry_delay": "1 s"}]}', ARGUMENT),
    (DECLARE, '{"name": "s", "queue": "q", "cron": "@daily", "suspended": true}', JOB_OPTION),
    ("enqueue_tree(%s)", '{"queue": "q", "external_id": "x"}', JOB_OPTION),
    ("schedule('s', 'q', '@daily', options => %s)", '{"max_attempts": 3}', ARGUMENT),
]


def test_the_hint_names_the_place(client, conn):
    for call, argument, hint in MISPLACED:
        with pytest.raises(psycopg.Error) as caught:
            conn.execute(f"select pgq_sql.{call}", [argument])
        assert caught.value.sqlstate == "JQ005"
        assert hint in caught.value.diag.message_hint, argument


def test_every_declared_option_has_a_place(conn):
    for (name,) in conn.execute("select name from pgq_sql._known_options()"):
        with pytest.raises(psycopg.Error, match="It is a key in the options of"):
            conn.execute("select pgq_sql.export_jobs(options => %s)", [f'{{"{name}": 1}}'])


def test_the_reset_of_a_job_option(client, conn):
    with pytest.raises(psycopg.errors.InvalidParameterValue, match=JOB_OPTION):
        conn.execute("select pgq_sql.alter_queue('q', reset => '{on_failure}')")


def test_the_client_does_not_advise_an_upgrade(client):
    with pytest.raises(UnknownOption) as caught:
        client.enqueue("q", options={"group_order": "fifo"})
    assert caught.value.hint == QUEUE_OPTION


def test_a_misspelled_option_gets_the_valid_ones(client):
    with pytest.raises(UnknownOption, match=r"jobs: .*external_id.* queues: .*max_crashes"):
        client.enqueue("q", options={"externalid": "x"})


@pytest.mark.parametrize("name", ["dedup_key", "group_key"])
def test_the_hint_for_a_key_depends_on_its_length(client, conn, name):
    for key, hint in ("", "null"), ("x" * 1001, "Hash longer keys"):
        with pytest.raises(psycopg.errors.InvalidParameterValue, match=hint):
            conn.execute(f"select pgq_sql.enqueue('q', {name} => %s)", [key])


def test_a_batch_from_no_rows(client, conn):
    call, rows = "select pgq_sql.enqueue_many('q', {})", "from jsonb_array_elements('[]')"
    with pytest.raises(psycopg.errors.InvalidParameterValue, match=r"array\(select"):
        conn.execute(call.format(f"(select array_agg(value) {rows})"))
    assert conn.execute(call.format(f"array(select value {rows})")).fetchall() == []
