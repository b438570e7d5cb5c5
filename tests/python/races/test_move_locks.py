"""Nothing changes the jobs and schedules that a move has copied or is about to delete."""

import pytest

from harness.races.interleaving import Race
from support.postgres.sql import scalar
from support.schema.injection import BLOCK, blocked_call, inject, redefine, wrap

LOCK = "count(*) from _lock_for_move('{1}')"
SCHEDULE = "schedule('s', 'q', every => '10000 days')"
LIMIT = ["set_limit('api', 1, '1 s')", """alter_queue('q', options => '{"limits": ["api"]}')"""]

RACES = {
    "schedule": Race([SCHEDULE], LOCK, "unschedule('s')", True, [], waits=True),
    "limit": Race(LIMIT, LOCK, "pause_limits('{api}')", True, [], waits=True),
    "dead": Race(
        ["enqueue('q')", "dead_letter_job(1)"], LOCK, "discard_dead(array[1])", 1, [], waits=True
    ),
    "live": Race(["enqueue('q')"], LOCK, "job_id from claim('q', 'w')", None, [(1, "ready", 0, 0)]),
}


@pytest.mark.parametrize("row", RACES)
def test_a_copied_row_stays_as_it_is_until_the_move_ends(stage, row):
    stage.race(RACES[row])


def test_a_late_job_is_locked_before_it_is_dead_lettered(conn, connect):
    """_lock_for_move misses the job, as it does one that is committed after its snapshot."""
    inject(conn, redefine("_lock_for_move", "return;"), wrap("_dead_letter_jobs", before=BLOCK))
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
    delete = "select kept from pgq_sql._delete_moved_queues('{1}', '{}', null)"
    with blocked_call(conn, connect(), delete) as call:
        assert scalar(conn, "select id from pgq_sql.job for update skip locked") is None
    assert call.end() == 1
