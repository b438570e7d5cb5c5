"""The maintenance that claims perform never blocks, covers every queue and recovers lost jobs.

No daemon runs in these tests, and no job is recovered by an explicit sweep.
"""

import subprocess
import sys

import pytest

from harness.races.interleaving import CLOCK, run_step
from support.postgres.sql import scalar


@pytest.fixture
def conn(conn):
    """A connection with the test clock, to a database with the queue "q"."""
    conn.execute(CLOCK.read_bytes())
    conn.execute("set test.ahead = '0'")
    conn.execute("select pgq_sql.create_queue('q', max_attempts => 2)")
    return conn


LEASE = 30
"""The default visibility timeout in seconds."""


def advance_clock(conn, seconds):
    ahead = "current_setting('test.ahead')::interval + make_interval(secs => %s)"
    conn.execute(f"select set_config('test.ahead', ({ahead})::text, false)", [seconds])


def enqueue(conn, count, queue="q"):
    query = "select job_id from pgq_sql.enqueue_many(%s, array_fill('1'::jsonb, array[%s::int]))"
    return {job_id for (job_id,) in conn.execute(query, [queue, count])}


def claim(conn, n=1000, queue="q"):
    """Returns (attempt, last_error) by job id."""
    query = "select job_id, attempt, last_error from pgq_sql.claim(%s, 'w', %s)"
    return {row[0]: row[1:] for row in conn.execute(query, [queue, n])}


def poll(conn, n=1000, queues=("q",)):
    """Claims five times a second for three seconds of the test clock. Returns all claimed jobs."""
    claimed = {}
    for _ in range(15):
        advance_clock(conn, 0.2)
        for queue in queues:
            claimed |= claim(conn, n, queue)
    return claimed


def assert_recovered(conn, ids, queues=("q",)):
    advance_clock(conn, LEASE)
    assert poll(conn, queues=queues) == dict.fromkeys(ids, (2, "lease expired"))


def write_old_watermarks(conn):
    """Leaves watermarks that are old enough to be pruned, and makes a sweep due."""
    enqueue(conn, 40)
    poll(conn, 1)
    assert scalar(conn, "select count(*) from pgq_sql.mark") > 10
    conn.execute(
        "update pgq_sql.mark set made_at = made_at - interval '1 min', sweep_at = '-infinity'"
    )


@pytest.mark.parametrize("call", ["claim('q', 'w')", "sweep()"])
def test_open_maintenance_blocks_no_other_session(conn, connect, call):
    write_old_watermarks(conn)
    pruner = connect(autocommit=False)
    pruner.execute("set test.ahead = '3 s'")
    pruner.execute(f"select pgq_sql.{call}")
    conn.execute("set lock_timeout = '1s'")
    poll(conn, 1)
    conn.execute("select pgq_sql.sweep()")


def test_claims_prune_old_watermarks(conn):
    write_old_watermarks(conn)
    advance_clock(conn, 1)
    claim(conn, 1)
    assert scalar(conn, "select count(*) from pgq_sql.mark") <= 3


def test_queues_polled_in_the_same_second_are_all_maintained(conn):
    conn.execute("select pgq_sql.create_queue('other')")
    ids = enqueue(conn, 1) | enqueue(conn, 1, "other")
    # These claims write no watermark, so only periodic maintenance can find their leases.
    with conn.transaction():
        conn.execute("set transaction isolation level repeatable read")
        assert {*claim(conn), *claim(conn, queue="other")} == ids
    assert_recovered(conn, ids, ("q", "other"))


def test_an_idle_queue_writes_nothing(conn):
    enqueue(conn, 1)
    conn.execute("select pgq_sql.ack(job_id, token) from pgq_sql.claim('q', 'w')")
    poll(conn)  # Writes the final watermark.
    with conn.transaction():
        poll(conn)
        assert scalar(conn, "select pg_current_xact_id_if_assigned()") is None


@pytest.mark.parametrize(("count", "polls"), [(3, 1), (5000, 2)])
def test_jobs_committed_behind_the_watermark_are_claimed(conn, connect, count, polls):
    producer = connect(autocommit=False)
    late = enqueue(producer, count)
    run_at = scalar(producer, "select max(run_at) from pgq_sql.job")
    # The head waits two seconds for an open producer and then passes it.
    enqueue(conn, 15)
    poll(conn, 1)
    assert scalar(conn, "select max(head) from pgq_sql.mark") > run_at
    producer.commit()
    assert {job_id for _ in range(polls) for job_id in poll(conn)} == late


WORKER = """
import sys, time, psycopg
with psycopg.connect(sys.argv[1], autocommit=True) as conn:
    print(len(conn.execute("select pgq_sql.claim('q', 'killed', 3)").fetchall()), flush=True)
    time.sleep(60)
"""


def test_jobs_of_a_killed_process_are_recovered(conn, database):
    ids = enqueue(conn, 3)
    command = [sys.executable, "-c", WORKER, database]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as worker:
        try:
            assert worker.stdout.readline() == "3\n"
        finally:
            worker.kill()
    assert not claim(conn), "the leases are still valid"
    assert_recovered(conn, ids)


def test_jobs_of_a_terminated_session_are_recovered(conn, connect):
    ids, worker = enqueue(conn, 3), connect()
    assert claim(worker).keys() == ids
    conn.execute("select pg_terminate_backend(%s, 5000)", [worker.info.backend_pid])
    assert_recovered(conn, ids)


def test_uncommitted_claim_of_a_terminated_session_costs_no_attempt(conn, connect):
    ids, worker = enqueue(conn, 3), connect(autocommit=False)
    assert claim(worker).keys() == ids
    conn.execute("select pg_terminate_backend(%s, 5000)", [worker.info.backend_pid])
    assert claim(conn) == dict.fromkeys(ids, (1, None))


def test_jobs_are_dead_lettered_when_their_last_lease_expires(conn):
    ids = enqueue(conn, 3)
    claim(conn)
    assert_recovered(conn, ids)
    advance_clock(conn, LEASE)
    assert not poll(conn)
    dead = set(conn.execute("select id, reason, attempt, error from pgq_sql.dead_job"))
    assert dead == {(job_id, "max attempts exceeded", 2, "lease expired") for job_id in ids}
    assert scalar(conn, "select count(*) from pgq_sql.job") == 0


def test_recovery_after_the_clock_is_set_back_before_queue_creation(conn):
    advance_clock(conn, -3600)
    ids = enqueue(conn, 1)
    assert claim(conn).keys() == ids
    assert_recovered(conn, ids)


@pytest.mark.parametrize("zone", ["UTC", "America/New_York"])
def test_days_are_24_hours_in_every_time_zone(conn, zone):
    conn.execute("select set_config('timezone', %s, false)", [zone])
    conn.execute("select pgq_sql.enqueue('q', delay => '120 days')")
    assert scalar(conn, "select run_at - enqueued_at = interval '2880 h' from pgq_sql.jobs")


def test_settle_arrays_must_have_one_dimension_that_starts_at_one(conn):
    for call in (
        "ack_many('[0:1]={1,2}', '[0:1]={1,1}')",
        "ack_many('{1,2}', '[0:1]={1,1}')",
        "retry_many('{1,2}', '{1,1}', errors => '[0:1]={a,b}')",
        "release_many('{1,2}', '{1,1}', delays => array[array['1 s', '2 s']]::interval[])",
    ):
        assert run_step(conn, f"pgq_sql.{call}") == "22023"
