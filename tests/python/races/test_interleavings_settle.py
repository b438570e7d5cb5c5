"""Calls that settle jobs or save a retry while another transaction has locked one of the jobs."""

from contextlib import contextmanager

import pytest

from harness.races.interleaving import Race, interleave, late
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call

LOCK = "id from job where id = 1 for update"


def ack_and_retry(tokens):
    return (
        "array_agg(outcome) from"
        f" settle_and_claim('{{}}', 'w', 0, '{{1,2}}', array{tokens}, '{{ack,retry}}')"
    )


@pytest.fixture
def stage(stage):
    stage.select("alter_queue('q', keep_done => '1 day')", "enqueue('q')", "enqueue('q')")
    stage.select("count(*) from claim('q', 'w', 2)")
    return stage


@contextmanager
def waiting_for_the_first_job(stage, step):
    holder, waiter = stage.session(), stage.session()
    with holder.transaction():
        holder.execute(f"select {LOCK}")
        call = Call(waiter, f"select {step}")
        wait_for_lock(stage.conn, waiter.info.backend_pid)
        yield call


def test_mixed_actions_lock_jobs_in_id_order(stage):
    """The retry of job 2 runs first. Locking in that order could deadlock with heartbeat_many."""
    with waiting_for_the_first_job(stage, ack_and_retry([1, 1])) as call:
        unlocked = stage.select("id from job for update skip locked")
    assert call.end() == ["acked", "retried"]
    assert unlocked == 2


@pytest.mark.parametrize(
    ("step", "outcomes"),
    [(ack_and_retry([9, 1]), ["lost", "retried"]), (late(ack_and_retry([1, 1])), ["lost", "lost"])],
    ids=["token", "lease"],
)
def test_mixed_actions_do_not_wait_for_a_lost_job(stage, step, outcomes):
    first, second = (stage.session(), LOCK), (stage.session(step), step)
    assert interleave(stage.conn, first, second, commits=True, waits=False) == outcomes


def test_history_records_the_time_after_the_lock_wait(stage):
    with waiting_for_the_first_job(stage, "ack(1, 1)") as call:
        still_waiting_at = stage.select("_now()")
    assert call.end() == "acked"
    assert stage.select("done_at from done_job") >= still_waiting_at


with_and_without_error = pytest.mark.parametrize(
    "save",
    ["save_retry_state(1, 1, 1)", "save_retry_state(1, 1, 1, error => 'failed')"],
    ids=["without_error", "with_error"],
)
RETRY_STATES = "count(*) from get_retry_state(1)"


@with_and_without_error
def test_save_retry_state_loses_to_the_sweep_that_recovers_its_job(stage, save):
    sweep, final_jobs = late("count(*) from sweep()"), [(1, "ready", 1, 1), (2, "ready", 1, 1)]
    stage.race(Race([], sweep, save, "lost", final_jobs, waits=True, then={RETRY_STATES: 0}))


@with_and_without_error
def test_save_retry_state_refuses_a_lease_that_is_ended_during_the_lock_wait(stage, save):
    holder, waiter = stage.session(), stage.session()
    with holder.transaction():
        holder.execute(f"select {LOCK}")
        call = Call(waiter, f"select {save}")
        wait_for_lock(stage.conn, waiter.info.backend_pid)
        holder.execute("update job set lease_until = _now() where id = 1")
    assert call.end() == "lost"
    assert stage.select(RETRY_STATES) == 0


def test_a_retry_that_another_call_is_saving_records_no_error(stage):
    """The first call has no error, so its lock on the job does not block the second."""
    given = ["save_retry_state(1, 1, 1)"]
    first, second = "save_retry_state(1, 1, 2)", "save_retry_state(1, 1, 2, error => 'failed')"
    then = {"failures from get_retry_state(1)": 0, "count(*) from get_job_errors(1)": 0}
    final_jobs = [(1, "running", 1, 1), (2, "running", 1, 1)]
    stage.race(Race(given, first, second, "saved", final_jobs, waits=True, then=then))


def test_task_options_are_not_applied_to_a_job_that_was_just_released(stage):
    apply = """count(*) from apply_task_options('{1}', '{1}', '{"max_attempts": 1}')"""
    final_jobs = [(1, "ready", 0, 1), (2, "running", 1, 1)]
    stage.race(Race([], "release(1, 1)", apply, 0, final_jobs, waits=True))


def test_concurrent_releases_refund_one_attempt(stage):
    final_jobs = [(1, "ready", 0, 1), (2, "running", 1, 1)]
    stage.race(Race([], "release(1, 1)", "release(1, 1)", "lost", final_jobs, waits=True))
