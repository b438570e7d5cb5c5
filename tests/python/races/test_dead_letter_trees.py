"""Concurrent calls never split a tree whose members are dead letters."""

import psycopg
import pytest

from harness.races.interleaving import Race
from support.install.upgrade import column, value
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call
from support.schema.injection import BLOCK, blocked_call, inject, wrap

TREE = '{"queue": "parents", "on_dead": "run", "children": [{"queue": "parts"}]}'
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
    second.execute("set lock_timeout = '1 s'")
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


def test_a_dead_letter_that_is_claimed_during_a_replay_stays(sessions):
    first, second = sessions
    inject(first, wrap("_dead_tree_ids", after=BLOCK))
    replay = "select array_agg(queue) from redrive_queue('parents.dead')"
    with blocked_call(first, second, replay) as call:
        assert value(first, "select count(*) from claim('parts.dead', 'w')") == 1
    assert call.end() == ["parents"]


CHILD_WITH_LETTERS = [
    "create_queue('letters')",
    "create_queue('parts', keep_done => '0', dead_letter_queue => 'letters')",
    "enqueue('q', on_dead => 'run')",
    "enqueue('parts', parent_id => 1)",
]


def test_redrive_leaves_a_dead_letter_whose_claim_it_waited_for(stage):
    given = [*CHILD_WITH_LETTERS, "dead_letter_job(1)"]
    redrive = "array_agg(job_id) from redrive('{1}')"
    final_jobs = [(1, "ready", 0, 0), (3, "running", 1, 1)]
    stage.race(Race(given, "claim('letters', 'w')", redrive, [1], final_jobs, waits=True))


def test_a_child_is_replayed_without_a_parent_whose_ack_it_waited_for(stage):
    given = [*CHILD_WITH_LETTERS, "dead_letter_job(2)", "claim('q', 'w')"]
    replay, then = "job_id from redrive_queue('letters')", {"parent_id from jobs": None}
    stage.race(Race(given, "ack(1, 1)", replay, 2, [(2, "ready", 0, 0)], waits=True, then=then))


@pytest.mark.parametrize(
    "replay",
    ["redrive_queue('parts.dead')", """change_jobs('replay', '{"queue": "parts.dead"}')"""],
)
def test_a_replay_locks_parents_in_the_order_of_a_batch(sessions, connect, conn, replay):
    first, second = sessions
    third = connect()
    third.autocommit = True
    first.execute("select purge_queue('parts.dead')")
    first.execute("select enqueue_tree(%s) from generate_series(1, 3)", [TREE])
    children = column(first, "select job_id from jobs where queue = 'parts' order by 1")
    for index in (1, 2, 0):
        first.execute("select dead_letter_job(%s)", [children[index]])
    claims = first.execute("select job_id, token from claim('parents', 'w', 3) order by 1")
    ids, tokens = map(list, zip(*claims, strict=True))
    with first.transaction(force_rollback=True):
        first.execute("select ack(%s, %s)", [ids[2], tokens[2]])
        replayed = Call(second, f"select count(*) from {replay}")
        wait_for_lock(conn, second.info.backend_pid)
        query = "select count(*) from pgq_sql.ack_many(%s::bigint[], %s::bigint[])"
        acked = Call(third, query, ids[:2], tokens[:2])
        wait_for_lock(conn, third.info.backend_pid)
    assert (replayed.end(), acked.end()) == (3, 2)


def test_a_redrive_leaves_the_dependent_of_a_locked_parent_to_maintenance(sessions):
    first, second = sessions
    first.execute("select create_queue('steps')")
    head = value(first, "select job_id from enqueue('steps')")
    ids = [value(first, "select job_id from enqueue('parents', on_dead => 'run')") for _ in "123"]
    for index in (1, 2, 0):
        query = "select enqueue('steps', parent_id => %s, depends_on => %s)"
        first.execute(query, [ids[index], [head]])
    first.execute("select dead_letter_job(%s)", [head])
    first.execute("select claim('steps', 'w', 3)")
    tokens = column(first, "select token from claim('parents', 'w', 3) order by job_id")
    with first.transaction(force_rollback=True):
        first.execute("select ack(%s, %s)", [ids[2], tokens[2]])
        query = """select count(*) from change_jobs('redrive', '{"queue": "steps"}')"""
        assert value(second, query) == 3
    second.execute("select sweep()")
    assert value(second, "select count(*) from jobs where queue = 'steps'") == 4
