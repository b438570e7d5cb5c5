"""A call that uses the tables of release 0003 completes although a downgrade overlaps it."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from support.install.upgrade import column, migrate, script, value
from support.postgres.servers import wait_for_lock

pytestmark = pytest.mark.before_release

SETUP = """
    select create_queue('q'), create_queue('moved'), subscribe('t', 'q'), enqueue('moved');
    select set_remote_subscriptions(1, '{r}')"""
DECLARE = """select count(*) = 1 from declare_schedules(
    'app', array['{"name": "s", "queue": "q", "every": "1 h"}'::jsonb])"""

# Each call returns true, and waits for its table before it has finished with those of 0003.
CALLS = {
    "select count(*) > 0 from sweep()": "dead_job",
    DECLARE: "schedule",
    "select publish('t') = 1": "subscription",
    """select deleted = 1 from _delete_moved_queues(
        '{2}', array(select digest from _lock_for_move('{2}')), 1)""": "dead_job",
}
# The downgrade from 0004 leaves its new tables and types, and the next downgrade drops them.
STORAGE = """
    select oid from pg_class
    where relnamespace = 'pgq_sql'::regnamespace and relkind not in ('v', 'c')
      and relname !~ '^(job_wait|pruned_pause|death_count|given_retry_limit|task_minute)'
      and relname !~ '^(crash_count|failure_hook|follow_up|step_failure|queue_pause)'
      and relname !~ '^(passed_producer|retry_state|stopping_lease|stopped_attempt)'
      and relname !~ '^discarded_job'"""


@pytest.fixture
def session(connect):
    return lambda: connect(options="-c search_path=pgq_sql -c statement_timeout=20s")


def test_calls_in_progress_complete(session):
    conn, migrator, blocker = session(), session(), session()
    migrate(conn, "0003")
    conn.execute(SETUP)
    storage = set(column(conn, STORAGE))
    migrator.execute(script("0003", "0002"))
    blocker.execute(f"begin; lock table {', '.join(CALLS.values())}")
    with ThreadPoolExecutor(len(CALLS)) as pool:
        results = []
        for call in CALLS:
            caller = session()
            results.append(pool.submit(value, caller, call))
            wait_for_lock(conn, caller.info.backend_pid)
        migrator.commit()
        blocker.commit()
        assert [result.result() for result in results] == [True] * len(CALLS)
    assert set(column(conn, STORAGE)) == storage

    migrate(conn, "0003")
    assert value(conn, "select job_moved_to(1)") == 1
    for outdated in ("remote_subscriptions", "schedule_declaration", "schedule_owner"):
        assert value(conn, f"select count(*) from {outdated}") == 0
    assert value(conn, DECLARE)
