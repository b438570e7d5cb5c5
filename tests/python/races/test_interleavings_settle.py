"""Calls that settle jobs while another transaction has locked one of them."""

from contextlib import contextmanager

import pytest

from harness.races.interleaving import interleave, late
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
