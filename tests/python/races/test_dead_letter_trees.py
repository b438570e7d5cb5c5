"""Concurrent calls never split a tree whose members are dead letters."""

import psycopg
import pytest

from support.upgrade import column, value

TREE = '{"queue": "parents", "children": [{"queue": "parts"}]}'
LIVE = "select queue from jobs order by job_id"


@pytest.fixture
def sessions(connect):
    first, second = connect(), connect()
    for session in (first, second):
        session.autocommit = True
        session.execute("set search_path = pgq_sql")
    for queue in ("parents", "parts"):
        first.execute("select create_queue(%s)", [queue + ".dead"])
        first.execute("select create_queue(%s, dead_letter_queue => %s)", [queue, queue + ".dead"])
    first.execute("select enqueue_tree(%s)", [TREE])
    first.execute("select signal(1, 'go'), dead_letter_job(1, 'broken')")
    return first, second


def test_a_tree_with_a_locked_dead_letter_is_skipped(sessions):
    first, second = sessions
    with first.transaction():
        first.execute("select signal(job_id, 'seen') from jobs where queue = 'parts.dead'")
        assert column(second, "select queue from redrive_queue('parents.dead')") == []
    assert column(second, "select queue from redrive_queue('parents.dead')") == ["parents", "parts"]


def test_a_tree_is_replayed_once(sessions):
    first, second = sessions
    with first.transaction():
        first.execute("select redrive_queue('parts.dead')")
        assert column(second, "select queue from redrive_queue('parents.dead')") == []
    assert column(second, LIVE) == ["parents", "parts"]


def test_a_replay_waits_for_the_sweep_of_the_old_rows(sessions):
    first, second = sessions
    second.execute("set lock_timeout = '50 ms'")
    with first.transaction():
        first.execute("select _sweep_steps(100)")
        with pytest.raises(psycopg.errors.LockNotAvailable):
            second.execute("select redrive_queue('parents.dead')")
    second.execute("select redrive_queue('parents.dead'), sweep()")
    assert column(second, "select name from get_steps(1)") == ["go"]
    assert value(second, "select error from get_job_errors(1)") == "broken"


def test_a_replay_above_read_committed_warns_about_signals(sessions):
    first, _ = sessions
    warnings = []
    first.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
    first.execute("set default_transaction_isolation = 'repeatable read'")
    first.execute("select redrive_queue('parents.dead')")
    assert warnings == [
        "signals sent to job 3 since this transaction began are not passed to job 1"
    ]
