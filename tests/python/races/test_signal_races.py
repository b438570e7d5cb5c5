"""A signal reaches its job from an old snapshot or a long transaction, and wakes consumers."""

import pytest

from harness.races.interleaving import Race, late, run_step
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call, scalar
from support.schema.injection import (
    BLOCK,
    NO_SWEEP,
    blocked_call,
    inject,
    insert_at,
    replace_at,
    wrap,
)
from support.schema.watermarks import advance_watermark, claim

WAIT = "outcome from wait_for(1, 1, 'go')"
SIGNAL = "signal(1, 'go')"
HEARTBEAT = "heartbeat(1, 1)"
ISOLATION_LEVELS = ["repeatable read", "serializable"]
BLOCKED_ROW = "select pg_advisory_xact_lock(7) offset 0"


@pytest.fixture
def session(connect):
    """Opens a connection that has the schema on its search_path."""

    def session():
        conn = connect()
        conn.execute("set search_path = pgq_sql; set statement_timeout = '10s'")
        return conn

    return session


@pytest.fixture
def worker(session):
    """A session that has claimed job 1 with token 1."""
    conn = session()
    conn.execute("select create_queue('q', visibility_timeout => '10 min'), enqueue('q')")
    assert claim(conn) == [1]
    return conn


def take_snapshot(conn, isolation):
    conn.execute(f"begin isolation level {isolation}; select from job")


@pytest.mark.parametrize("isolation", ISOLATION_LEVELS)
@pytest.mark.parametrize(
    "statements",
    [
        f"select {WAIT}",
        f"select {HEARTBEAT}; commit; select {WAIT}",
        f"select {HEARTBEAT}; select {WAIT}",
        f"select save_step(1, 1, 'step'); savepoint s; select {WAIT}",
    ],
)
def test_a_sender_that_cannot_see_the_wait_must_retry(stage, isolation, statements):
    stage.select("enqueue('q')", "claim('q', 'w')")
    sender = stage.session()
    take_snapshot(sender, isolation)
    stage.conn.execute(f"begin; {statements}; commit")
    assert run_step(sender, SIGNAL) == "40001"
    sender.execute("rollback")

    take_snapshot(sender, isolation)
    assert run_step(sender, SIGNAL) == "delivered"
    sender.execute("commit")
    assert claim(stage.conn) == [1]


@pytest.mark.parametrize("isolation", ISOLATION_LEVELS)
def test_a_heartbeat_does_not_fail_an_older_sender(stage, isolation):
    stage.select("enqueue('q')", "claim('q', 'w')")
    sender = stage.session()
    take_snapshot(sender, isolation)
    stage.select(HEARTBEAT)
    assert run_step(sender, SIGNAL) == "stored"
    sender.execute("commit")
    assert stage.select(WAIT) == "signalled"


@pytest.mark.parametrize("isolation", ISOLATION_LEVELS)
def test_an_old_snapshot_saves_no_step_after_a_second_claim(stage, isolation):
    stage.select("enqueue('q')", "claim('q', 'w')")
    stale = stage.session()
    take_snapshot(stale, isolation)
    stage.select("release(1, 1)", "claim('q', 'w')")
    assert run_step(stale, "save_step(1, 1, 'step')") == "40001"
    stale.execute("rollback")


@pytest.mark.parametrize(
    "fault",
    [
        replace_at("wait lock", "from job j where j.id = job_id and j.token = token;"),
        replace_at("signal lock", "from job j where j.id = job_id;"),
    ],
    ids=["wait_for", "signal"],
)
def test_without_either_lock_a_signal_misses_its_wait(worker, session, fault):
    inject(worker, fault)
    sender = session()
    with sender.transaction():
        assert run_step(sender, SIGNAL) == "stored"
        assert run_step(worker, WAIT) == "waiting"
    assert claim(worker) == []


def test_a_step_that_stalls_before_its_lease_check_is_lost_to_a_second_claim(worker, session):
    inject(worker, insert_at("step lease check", f"join ({BLOCKED_ROW}) b on true"))
    with blocked_call(worker, session(), "select outcome from save_step(1, 1, 'step')") as call:
        worker.execute("select release(1, 1)")
        assert claim(worker) == [1]
    assert call.end() == "lost"


def test_a_heartbeat_passes_a_wait_that_an_open_signal_blocks(stage):
    stage.select("enqueue('q')", "claim('q', 'w')")
    sender, waiter = stage.session(), stage.session()
    with sender.transaction():
        run_step(sender, SIGNAL)
        call = Call(waiter, f"select {WAIT}")
        wait_for_lock(stage.conn, waiter.info.backend_pid)
        assert stage.select(f"outcome from {HEARTBEAT}") == "extended"
    assert call.end() == "signalled"


def test_the_watermark_waits_for_an_open_signal(worker, session):
    inject(worker, NO_SWEEP)
    assert run_step(worker, WAIT) == "waiting"
    sender = session()
    with sender.transaction():
        assert run_step(sender, SIGNAL) == "delivered"
        advance_watermark(worker)
    assert claim(worker) == [1]


def test_the_watermark_waits_for_the_replacement_of_a_waiting_job(worker, session):
    replace = "outcome from enqueue('q', dedup_key => 'k', dedup_mode => 'replace')"
    inject(worker, NO_SWEEP, wrap("_reset_steps", after="perform pg_advisory_xact_lock(7);"))
    worker.execute(f"select ack(1, 1), {replace}")
    assert run_step(worker, "w.outcome from claim('q', 'w'), wait_for(job_id, token, 'go') w") == (
        "waiting"
    )
    with blocked_call(worker, session(), f"select {replace}") as call:
        advance_watermark(worker)
    assert call.end() == "replaced"
    assert claim(worker) == [2]


def test_a_sweep_finds_a_job_whose_signal_committed_below_the_watermark(stage):
    stage.select("enqueue('q')", "claim('q', 'w')", WAIT)
    sender, consumer = stage.session(), stage.session()
    with sender.transaction():
        assert run_step(sender, SIGNAL) == "delivered"
        for hours in (1, 2, 3):
            consumer.execute(f"set test.ahead = '{hours} hours'")
            consumer.execute("select enqueue('q')")
            consumer.execute("select ack(job_id, token) from claim('q', 'w', 10)")
            consumer.execute("select sweep()")
    assert scalar(consumer, "select head > run_at from job, _watermark(lane_id) where id = 1")
    consumer.execute("select sweep()")
    assert claim(consumer) == [1]


@pytest.mark.parametrize("commits", [True, False])
def test_a_signal_notifies_an_idle_consumer_when_it_commits(worker, session, commits):
    assert run_step(worker, WAIT) == "waiting"
    channel = scalar(worker, "select * from wait_begin('q')")
    worker.execute(f'listen "{channel}"')
    sender = session()
    with sender.transaction(force_rollback=not commits):
        assert run_step(sender, SIGNAL) == "delivered"
    sender.execute("select pg_notify(%s, 'end')", [channel])
    (first, *_) = worker.notifies(timeout=10, stop_after=1)
    assert first.payload == ("" if commits else "end")


@pytest.mark.parametrize(
    ("given", "outcome"),
    [
        ([SIGNAL], "signalled"),
        ([WAIT, SIGNAL, "claim('q', 'w')"], "signalled"),
        (["wait_for(1, 1, 'go', '1 us')", "claim('q', 'w')"], "timed out"),
    ],
)
def test_a_wait_that_an_open_sweep_has_locked_ends_in_a_later_run(stage, given, outcome):
    stage.select("enqueue('q')", "claim('q', 'w')", *given)
    wait = "outcome from job, wait_for(id, token, 'go')"
    then = {late("attempt from claim('q', 'w')"): 1, late(wait): outcome}
    token = stage.select("token + 1 from job")
    stage.race(Race([], "sweep()", wait, "waiting", [(1, "running", 1, token)], then=then))


@pytest.mark.parametrize("kind", ["wait", "signal"])
def test_a_job_is_not_due_at_once_while_a_row_of_its_wait_is_locked(stage, kind):
    """Otherwise it would run again and again until the sweep that holds the lock commits."""
    begin = """wait_for_any(1, 1, 'go', '{go}', options => '{"release": false}')"""
    given = ["enqueue('q')", "claim('q', 'w')", begin, SIGNAL]
    lock = f"1 from job_step where is_signal = {kind == 'signal'} for update"
    then = {
        "run_at >= enqueued_at + interval '1 s' from jobs": True,
        late("attempt from claim('q', 'w')"): 1,
    }
    stage.race(Race(given, lock, WAIT, "waiting", [(1, "running", 1, 2)], then=then))


def test_a_woken_parent_that_gains_a_child_before_its_claim_is_evaluated_again(stage):
    stage.select("create_queue('c')", "enqueue('q')", "claim('q', 'w')")
    stage.select("enqueue('c', parent_id => 1)", WAIT, SIGNAL, "enqueue('q', priority => 1)")
    assert stage.select("job_id from claim('q', 'w')") == 3
    stage.select("enqueue('c', parent_id => 1)", "ack(job_id, token) from claim('c', 'w', 2)")
    assert stage.select("children from claim('q', 'w')") == 2


def test_a_signal_wakes_a_parent_whose_child_has_not_ended(stage):
    stage.select("create_queue('c')", "enqueue('q')", "claim('q', 'w')")
    stage.select("enqueue('c', parent_id => 1)", WAIT, SIGNAL)
    assert claim(stage.conn) == [1]


def test_a_stalled_claim_does_not_cancel_a_running_parent_whose_child_died(worker, session):
    worker.execute("select create_queue('c')")
    worker.execute("select enqueue('q', depends_on => '{1}', on_dead => 'cancel')")
    worker.execute("select ack(1, 1)")
    inject(worker, NO_SWEEP, wrap("_evaluate_dependencies", before=BLOCK))
    with blocked_call(worker, session(), "select count(*) from claim('q', 'w')") as call:
        assert claim(worker) == [2]
        for step in ("enqueue('c', parent_id => 2)", "claim('c', 'w')", "dead_letter(3, 1)"):
            worker.execute(f"select {step}")
    assert call.end() == 0
    assert run_step(worker, "ack(2, 1)") == "acked"


def test_a_stalled_claim_does_not_evaluate_a_running_parent(worker, session):
    worker.execute("select create_queue('c'), enqueue('q', depends_on => '{1}')")
    worker.execute("select ack(1, 1)")
    inject(worker, NO_SWEEP, wrap("_evaluate_dependencies", before=BLOCK))
    with blocked_call(worker, session(), "select count(*) from claim('q', 'w')") as call:
        assert claim(worker) == [2]
        worker.execute("""select wait_for_any(2, 1, 'go', '{go}', options => '{"release": false}'),
            enqueue('c', parent_id => 2)""")
    assert call.end() == 0
    assert run_step(worker, "children from job where id = 2") is None


def test_a_stalled_claim_does_not_evaluate_a_woken_job_that_gained_a_child(worker, session):
    worker.execute("select create_queue('c'), enqueue('q', depends_on => '{1}')")
    worker.execute("select ack(1, 1)")
    inject(worker, NO_SWEEP, wrap("_evaluate_dependencies", before=BLOCK))
    with blocked_call(worker, session(), "select count(*) from claim('q', 'w')") as call:
        assert claim(worker) == [2]
        worker.execute("select wait_for(2, 1, 'go'); select signal(2, 'go')")
        assert claim(worker) == [2]
        worker.execute("select enqueue('c', parent_id => 2)")
    assert call.end() == 0
    assert scalar(worker, "select _needs_evaluation(linked, children) from job where id = 2")
