"""A transaction that sets a job's run_at stays registered as a producer of the job's lane.

Otherwise a watermark could pass the uncommitted job, as test_watermarks.py shows.
"""

import pytest

from harness.races.interleaving import late, run_step
from support.postgres.servers import wait_for_lock, wait_until
from support.postgres.sql import Call

REGISTERED = """
select j.id,
  exists (select from own l where l.key = _lane_lock_key(j.lane_id))
    and exists (
      select
      from own l
      join generate_series(
        _time_bucket(_now() - interval '9 s'), _time_bucket(_now()), '100 ms') s (bucket)
        on l.key = _bucket_lock_key(j.lane_id, s.bucket)) as registered
from job j
where j.xmin::text::bigint >= %s and j.run_at < 'infinity' and j.lease_until is null
order by j.id
"""
OWN_LOCKS = """
with own as materialized (
  select (l.classid::bigint << 32) | l.objid::bigint as key
  from pg_locks l where l.locktype = 'advisory' and l.pid = pg_backend_pid()
)
"""

ENQUEUE = "enqueue('q')"
REPLACE = "enqueue('q', dedup_key => 'k', dedup_mode => 'replace', delay => '0')"
GROUPED = "enqueue('q', group_key => 'g')"
CLAIM = "job_id from claim('q', 'w')"
DEAD_LETTER = "dead_letter(1, 1)"
LETTERS = ["create_queue('letters')", "alter_queue('q', dead_letter_queue => 'letters')"]
CHILD = "enqueue('q', parent_id => 1)"
WITH_HOOK = """enqueue('q', options => '{"on_failure": {"queue": "hooks"}}')"""


@pytest.mark.parametrize(
    ("given", "step", "job_id"),
    [
        ([], ENQUEUE, 1),
        ([], "enqueue('q', delay => '0')", 1),
        ([], "count(*) from enqueue_many('q', '{1}')", 1),
        ([], "count(*) from enqueue_many('q', '{1}', max_attempts => 3)", 1),
        (["subscribe('a', 'q')"], "publish('a')", 1),
        (["enqueue('q', delay => '1 hour')"], "promote(1)", 1),
        (["enqueue('q', delay => '1 hour')"], "reschedule(1, '2001-01-01Z')", 1),
        ([ENQUEUE, "suspend(1)"], "resume(1)", 1),
        ([ENQUEUE], "reprioritize(1, 5)", 1),
        ([ENQUEUE, CLAIM], "retry(1, 1)", 1),
        ([ENQUEUE, CLAIM], "release(1, 1)", 1),
        ([ENQUEUE, CLAIM], late("count(*) from sweep()"), 1),
        ([ENQUEUE, CLAIM, DEAD_LETTER], "count(*) from redrive('{1}')", 1),
        ([*LETTERS, ENQUEUE, CLAIM], DEAD_LETTER, 2),
        ([*LETTERS, ENQUEUE, CLAIM, DEAD_LETTER], "count(*) from redrive_queue('letters')", 1),
        # These calls unpark another job.
        ([GROUPED, GROUPED, CLAIM, CLAIM], "ack(1, 1)", 2),
        ([ENQUEUE, CHILD, CLAIM], "ack(2, 1)", 1),
        # This call enqueues a follow-up job.
        (["create_queue('hooks')", WITH_HOOK, CLAIM], DEAD_LETTER, 2),
        # These calls take a key or a group first, or replace a job.
        ([], GROUPED, 1),
        ([], "enqueue('q', dedup_key => 'k', dedup_for => '1 hour')", 1),
        (["enqueue('q', dedup_key => 'k')"], REPLACE, 1),
    ],
)
def test_call_that_sets_run_at_registers_a_producer(stage, given, step, job_id):
    stage.select(*given)
    conn = stage.session(step)
    with conn.transaction():
        row = conn.execute("select txid_current() & 4294967295").fetchone()
        run_step(conn, step)
        assert conn.execute((OWN_LOCKS + REGISTERED).encode(), row).fetchall() == [(job_id, True)]


def test_restore_job_registers_a_producer(stage):
    stage.select("alter_queue('q', keep_done => '1 day')", ENQUEUE, "cancel(1)")
    conn = stage.session()
    with conn.transaction():
        row = conn.execute("select txid_current() & 4294967295").fetchone()
        assert run_step(conn, "restore_job(1)") == "restored"
        assert conn.execute((OWN_LOCKS + REGISTERED).encode(), row).fetchall() == [(1, True)]


def test_sweep_that_requeues_a_late_job_registers_a_producer(stage):
    """A claim whose clock is ahead moves the head, so the second job is committed below it."""
    stage.select(ENQUEUE, "job_id from claim('q', 'w', 1, '9 hours')", late(CLAIM), ENQUEUE)
    sweep = late("count from sweep() where task = 'late'")
    conn = stage.session(sweep)
    with conn.transaction():
        row = conn.execute("select txid_current() & 4294967295").fetchone()
        assert run_step(conn, sweep) == 1
        assert conn.execute((OWN_LOCKS + REGISTERED).encode(), row).fetchall() == [(2, True)]


def test_ack_that_requeues_a_parent_registers_a_producer(stage):
    """The child is locked, so the ack requeues the parent instead of parking it."""
    stage.select(ENQUEUE, CLAIM, CHILD)
    other, conn = stage.session(), stage.session()
    with other.transaction(), conn.transaction():
        other.execute("select from job where id = 2 for update")
        row = conn.execute("select txid_current() & 4294967295").fetchone()
        assert run_step(conn, "ack(1, 1)") == "acked"
        assert conn.execute((OWN_LOCKS + REGISTERED).encode(), row).fetchall() == [(1, True)]


def test_signal_registers_in_the_lane_to_which_its_job_has_just_moved(stage):
    stage.select(ENQUEUE, CLAIM, "wait_for(1, 1, 'go')")
    other, conn = stage.session(), stage.session()
    with conn.transaction():
        row = conn.execute("select txid_current() & 4294967295").fetchone()
        with other.transaction():
            assert run_step(other, "reprioritize(1, 5)") == "reprioritized"
            call = Call(conn, "select signal(1, 'go')")
            wait_for_lock(stage.conn, conn.info.backend_pid)
        assert call.end() == "delivered"
        assert conn.execute((OWN_LOCKS + REGISTERED).encode(), row).fetchall() == [(1, True)]


def test_producer_horizon_does_not_pass_the_current_time_bucket(stage):
    """A new producer may still enqueue jobs in that bucket."""
    producer = stage.session()
    with producer.transaction():
        run_step(producer, ENQUEUE)
        began = stage.select("_time_bucket(_now())")
        wait_until(lambda: stage.select("_time_bucket(_now())") != began)
        assert stage.select("_producer_horizon((1 << 16) + 32768, _now()) <= _now()")
