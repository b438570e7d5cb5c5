"""The payload of a notification says whether its job can start."""

from contextlib import closing

import pytest

from support.postgres.sql import scalar

TWO = "array['1', '2']::jsonb[]"
# Group "busy" has a running job and a parked one.
BUSY_GROUP = """
    select enqueue('q', group_key => 'busy') from generate_series(1, 2);
    select claim('q', 'w'); select claim('q', 'w')"""
RUNNING = "select enqueue('q'); select claim('q', 'w')"
PAUSED = "select pause_queue('q')"


@pytest.fixture
def payloads(conn, connect):
    """Runs a statement on `conn` beside an idle consumer, and returns the payloads that it sent."""
    conn.execute("set search_path = pgq_sql; select create_queue('q'), subscribe('topic', 'q')")

    def run(statement, channel=None):
        listener = connect()
        channel = channel or scalar(listener, "select pgq_sql.wait_begin('q')")
        listener.execute(f'listen "{channel}"')
        conn.execute(statement)
        conn.execute("select pg_notify(%s, 'end')", [channel])
        with closing(listener.notifies(timeout=30)) as received:
            return list(iter(lambda: next(received).payload, "end"))

    return run


@pytest.mark.parametrize(
    ("before", "call"),
    [
        ("", "enqueue('q')"),
        ("", "enqueue('q', run_at => '2000-01-01')"),
        ("", f"enqueue_many('q', {TWO})"),
        ("", f"enqueue_many('q', {TWO}, delays => '{{5 s, 0 s}}')"),
        ("", "publish('topic')"),
        (BUSY_GROUP, "enqueue('q')"),
        (BUSY_GROUP, "enqueue('q', group_key => 'free')"),
        (BUSY_GROUP, f"enqueue_many('q', {TWO}, group_keys => '{{busy, free}}')"),
        (BUSY_GROUP, "ack(1, 1)"),
        (RUNNING, "release(1, 1)"),
        (PAUSED, "resume_queue('q')"),
        ("select alter_queue('q', max_running => 1)", "alter_queue('q', max_running => 5)"),
        ("select enqueue('q', delay => '1 day')", "promote(1)"),
        (f"select alter_queue('q', max_running => 1); {RUNNING}", "retry(1, 1, 'e', '5 s')"),
    ],
)
def test_a_job_that_can_start_has_an_empty_payload(conn, payloads, before, call):
    conn.execute(before)
    assert payloads(f"select {call}") == [""]


@pytest.mark.parametrize(
    ("before", "call"),
    [
        ("", "enqueue('q', delay => '5 s')"),
        ("", """enqueue('q', options => '{"suspended": true}')"""),
        ("", f"enqueue_many('q', {TWO}, delays => '{{5 s, 6 s}}')"),
        ("", "publish('topic', delay => '5 s')"),
        ("", "schedule('tick', 'q', cron => '* * * * *')"),
        (RUNNING, "enqueue('q', depends_on => '{1}')"),
        (RUNNING, "retry(1, 1, 'e', '5 s')"),
        (RUNNING, "release(1, 1, '5 s')"),
        ("select enqueue('q')", "reschedule(1, delay => '5 s')"),
        (
            "select enqueue('q', dedup_key => 'k', delay => '1 day')",
            "enqueue('q', dedup_key => 'k', dedup_mode => 'replace', delay => '5 s')",
        ),
    ],
)
def test_a_job_that_must_wait_has_the_payload_later(conn, payloads, before, call):
    conn.execute(before)
    assert payloads(f"select {call}") == ["later"]


@pytest.mark.parametrize(
    ("before", "call"),
    [
        (BUSY_GROUP, "enqueue('q', group_key => 'busy')"),
        (BUSY_GROUP, f"enqueue_many('q', {TWO}, group_keys => '{{busy, busy}}')"),
        (BUSY_GROUP, "publish('topic', group_key => 'busy')"),
        (PAUSED, "enqueue('q')"),
        (PAUSED, f"enqueue_many('q', {TWO})"),
    ],
)
def test_a_job_whose_start_will_notify_has_the_payload_blocked(conn, payloads, before, call):
    conn.execute(before)
    assert payloads(f"select {call}") == ["blocked"]


@pytest.mark.parametrize(
    ("level", "group", "payload"),
    [
        ("repeatable read", "'busy'", "blocked"),
        ("repeatable read", "'free'", ""),
        ("serializable", "'busy'", "later"),
        ("serializable", "'free'", "later"),
        ("serializable", "null", ""),
    ],
)
def test_only_a_serializable_producer_does_not_read_the_group(
    conn, payloads, level, group, payload
):
    conn.execute(BUSY_GROUP)
    enqueue = f"begin isolation level {level}; select enqueue('q', group_key => {group}); commit"
    assert payloads(enqueue) == [payload]


def test_changes_of_queues_are_reported_without_their_names(conn, payloads):
    channel = scalar(conn, "select wait_begin('q')")
    assert payloads("select drop_queue('q')", "pgq_queues") == [channel]
    assert payloads("select create_queue('q')", "pgq_queues") == [""]
    assert payloads("select create_queue('q')", "pgq_queues") == []
    quiet = "select create_queue('quiet', notify => false); select drop_queue('quiet')"
    assert payloads(quiet, "pgq_queues") == []
