"""Races between producers that share a dedup key and calls on the job that holds it."""

import pytest

from harness.races.interleaving import Race, interleave, late, run_step
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call

CLAIM = "job_id from claim('q', 'w')"
ACK = "ack(1, 1)"
HEARTBEAT = "outcome from heartbeat(1, 1)"
CANCEL = "cancel(1)"
DROP = "drop_queue('q', true)"
DROPPED = "count from sweep() where task = 'dropped'"
PURGE = "purge_queue('q')"
IGNORE = "outcome from enqueue('q', '2', dedup_key => 'k')"
REPLACE = "outcome from enqueue('q', '2', dedup_key => 'k', dedup_mode => 'replace')"
PAYLOAD = "payload from jobs where dedup_key = 'k' order by job_id desc"

READY = [(1, "ready", 0, 0)]
RUNNING = [(1, "running", 1, 1)]
SECOND = [(2, "ready", 0, 0)]
SUCCESSOR = [(2, "waiting", 0, 0)]
NONE = []

held = ["enqueue('q', '1', dedup_key => 'k')"]
running = [*held, CLAIM]


FIRST = "outcome from enqueue('q', '1', dedup_key => 'k')"


@pytest.mark.parametrize(
    ("step", "isolation", "commits", "expected", "final_jobs", "payload"),
    [
        (IGNORE, "read committed", True, "existing", READY, 1),
        (IGNORE, "read committed", False, "inserted", SECOND, 2),
        (IGNORE, "repeatable read", True, "40001", READY, 1),
        (IGNORE, "repeatable read", False, "inserted", SECOND, 2),
        (REPLACE, "read committed", True, "replaced", READY, 2),
        (REPLACE, "read committed", False, "inserted", SECOND, 2),
        (REPLACE, "repeatable read", True, "40001", READY, 1),
        (REPLACE, "repeatable read", False, "inserted", SECOND, 2),
    ],
)
def test_second_producer_of_a_key_waits_for_the_first(
    stage, step, isolation, commits, expected, final_jobs, payload
):
    after = {PAYLOAD: payload, IGNORE: "existing"}
    stage.race(
        Race(
            [],
            FIRST,
            step,
            expected,
            final_jobs,
            commits=commits,
            waits=True,
            then=after,
            isolation=isolation,
        )
    )
    assert stage.held() == [("k", final_jobs[0][0])]


@pytest.mark.parametrize("first", [IGNORE, REPLACE])
@pytest.mark.parametrize("second", [IGNORE, REPLACE])
def test_second_producer_of_a_key_rolls_back(stage, first, second):
    one, other = stage.session(), stage.session()
    with other.transaction(force_rollback=True):
        result = interleave(stage.conn, (one, first), (other, second), commits=True, waits=True)
        assert result == ("existing" if second == IGNORE else "replaced")
    assert stage.job_states() == READY
    assert stage.held() == [("k", 1)]


@pytest.mark.parametrize("isolation", ["read committed", "repeatable read"])
@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("step", [IGNORE, REPLACE])
def test_enqueue_while_the_key_holder_is_replaced(stage, step, commits, isolation):
    replace = REPLACE.replace("'2'", "'3'")
    expected = "existing" if step == IGNORE else "replaced"
    last = 2 if step == REPLACE else 3 if commits else 1
    if commits and isolation != "read committed":
        expected, last = "40001", 3
    stage.race(
        Race(
            held,
            replace,
            step,
            expected,
            READY,
            commits=commits,
            waits=True,
            then={PAYLOAD: last},
            isolation=isolation,
        )
    )
    assert stage.held() == [("k", 1)]


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("step", [IGNORE, REPLACE])
@pytest.mark.parametrize(
    ("given", "finish"),
    [(running, ACK), (running, CANCEL), (running, "dead_letter(1, 1)"), (held, PURGE)],
)
def test_enqueue_while_the_key_holder_finishes(stage, given, finish, step, commits):
    expected = "inserted"
    left = NONE if finish != "dead_letter(1, 1)" else [(1, "dead", 1, 1)]
    left = [*left, *SECOND]
    if not commits:
        expected = "existing" if step == IGNORE else "replaced" if finish == PURGE else "inserted"
        left = READY if finish == PURGE else RUNNING if step == IGNORE else RUNNING + SUCCESSOR
    stage.race(Race(given, finish, step, expected, left, commits=commits, waits=True))
    assert stage.held() == [("k", left[-1][0])]


@pytest.mark.parametrize(
    "race",
    [
        Race(held, REPLACE, CLAIM, None, RUNNING, then={CLAIM: 1, PAYLOAD: 2}),
        Race(held, REPLACE, CLAIM, None, RUNNING, commits=False, then={CLAIM: 1, PAYLOAD: 1}),
        Race(held, CLAIM, REPLACE, "inserted", [*RUNNING, *SUCCESSOR], waits=True),
        Race(
            held,
            CLAIM,
            REPLACE,
            "replaced",
            READY,
            commits=False,
            waits=True,
            then={PAYLOAD: 2},
        ),
        Race(held, CLAIM, REPLACE, "40001", RUNNING, waits=True, isolation="repeatable read"),
    ],
    ids=str,
)
def test_replace_races_with_claim(stage, race):
    stage.race(race)
    assert stage.held() == [("k", race.final_jobs[-1][0])]


SUSPENDED = [(1, "suspended", 0, 0)]
scheduled = ["enqueue('q', '1', dedup_key => 'k', delay => '1 hour')"]
suspended = [*held, "suspend(1)"]


@pytest.mark.parametrize(
    "race",
    [
        # Replacement deletes the row that these calls wait for, but the job still exists.
        Race(held, REPLACE, CANCEL, "cancelled", NONE, waits=True),
        Race(held, REPLACE, CANCEL, "cancelled", NONE, commits=False, waits=True),
        Race(held, REPLACE, "suspend(1)", "suspended", SUSPENDED, waits=True),
        Race(held, REPLACE, "reprioritize(1, 5)", "reprioritized", READY, waits=True),
        Race(scheduled, REPLACE, "promote(1)", "promoted", READY, waits=True),
        Race(suspended, REPLACE, "resume(1)", "resumed", READY, waits=True),
        Race(held, CANCEL, REPLACE, "inserted", SECOND, waits=True),
        Race(held, "suspend(1)", REPLACE, "replaced", SUSPENDED, waits=True),
        Race(suspended, "resume(1)", REPLACE, "replaced", READY, waits=True),
        Race(scheduled, "promote(1)", REPLACE, "replaced", READY, waits=True),
        Race(held, "reprioritize(1, 5)", REPLACE, "replaced", READY, waits=True),
    ],
    ids=str,
)
def test_replace_races_with_control_functions(stage, race):
    stage.race(race)
    assert stage.held() == [("k", job_id) for job_id, *_ in race.final_jobs]
    if race.final_jobs:
        assert stage.select(PAYLOAD) == 2


def test_replaced_job_keeps_its_token(stage):
    given = [*running, "release(1, 1)"]
    after = {CLAIM: 1, ACK: "lost", "ack(1, 2)": "acked"}
    stage.race(Race(given, REPLACE, CLAIM, None, NONE, then=after))


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize(
    ("step", "expected", "final_jobs"),
    [
        (HEARTBEAT, "extended", RUNNING),
        (ACK, "acked", NONE),
        ("retry(1, 1, null, '1 hour')", "retried", [(1, "scheduled", 1, 1)]),
        ("release(1, 1)", "released", [(1, "ready", 0, 1)]),
        ("dead_letter(1, 1)", "dead", [(1, "dead", 1, 1)]),
        (CANCEL, "cancelled", NONE),
    ],
)
def test_a_running_job_does_not_wait_for_the_producer_of_its_successor(
    stage, step, expected, final_jobs, commits
):
    """The step cannot see the successor, so the commit cancels a job that has returned."""
    after = final_jobs
    if commits and step == HEARTBEAT:
        after = RUNNING + SUCCESSOR
    elif commits:
        after = [*(job for job in final_jobs if job[1] == "dead"), *SECOND]
    stage.race(Race(running, REPLACE, step, expected, after, commits=commits))
    lives = bool(final_jobs) and final_jobs[0][1] != "dead"
    assert stage.held() == ([("k", 2)] if commits else [("k", 1)] if lives else [])
    assert stage.select(IGNORE) == ("existing" if commits or lives else "inserted")
    if commits:
        assert stage.select(CLAIM) == (None if step == HEARTBEAT else 2)


RETRY = "retry(1, 1, 'down', '1 hour')"
SECOND_RUNS = [(2, "running", 1, 1)]
succeeded = [*running, REPLACE]


@pytest.mark.parametrize(
    ("step", "expected"),
    [
        (ACK, "acked"),
        (RETRY, "cancelled"),
        ("release(1, 1)", "cancelled"),
        ("dead_letter(1, 1)", "cancelled"),
        (CANCEL, "cancelled"),
    ],
)
class TestEndOfAPredecessor:
    def test_during_the_commit_of_its_successor(self, stage, step, expected):
        stage.select(*running)
        producer, worker = stage.session(), stage.session()
        with producer.transaction():
            run_step(producer, REPLACE)
            producer.execute("set constraints all immediate")
            call = Call(worker, "select " + step)
            wait_for_lock(stage.conn, worker.info.backend_pid)
        assert call.end() == expected
        assert stage.select(CLAIM) == 2
        assert stage.job_states() == SECOND_RUNS

    @pytest.mark.parametrize("commits", [True, False])
    def test_while_its_successor_is_replaced(self, stage, step, expected, commits):
        replace = REPLACE.replace("'2'", "'3'")
        then = {late(CLAIM): 2, PAYLOAD: 3 if commits else 2}
        stage.race(Race(succeeded, replace, step, expected, SECOND_RUNS, commits, then=then))

    @pytest.mark.parametrize("commits", [True, False])
    def test_before_a_replacement_of_its_successor(self, stage, step, expected, commits):
        then = (
            {CLAIM: 2}
            if commits
            else {"count(*) from claim('q', 'w')": 0, step: expected, CLAIM: 2}
        )
        stage.race(
            Race(succeeded, step, REPLACE, "replaced", SECOND_RUNS, commits, waits=True, then=then)
        )


@pytest.mark.parametrize("commits", [True, False])
def test_the_commit_of_a_successor_waits_for_a_retry(stage, commits):
    stage.select(*running)
    producer, worker = stage.session(), stage.session()
    producer.execute("begin")
    run_step(producer, REPLACE)
    with worker.transaction(force_rollback=not commits):
        assert run_step(worker, RETRY) == "retried"
        commit = Call(producer, "commit; select 1")
        wait_for_lock(stage.conn, producer.info.backend_pid)
    commit.end()
    assert stage.job_states() == (SECOND if commits else RUNNING + SUCCESSOR)


def test_a_predecessor_is_claimed_again_before_its_successor_commits(stage):
    stage.select(*running)
    producer = stage.session()
    with producer.transaction():
        run_step(producer, REPLACE)
        assert stage.select("release(1, 1)") == "released"
        assert stage.select(CLAIM) == 1
    assert stage.select(CLAIM) is None
    assert stage.select("retry(1, 2)") == "cancelled"
    assert stage.select(CLAIM) == 2


@pytest.mark.parametrize("commits", [True, False])
def test_a_lease_is_recovered_before_the_successor_commits(stage, commits):
    then = {late(CLAIM): 2 if commits else 1}
    after = SECOND_RUNS if commits else [(1, "running", 2, 2)]
    sweep = late("count from sweep() where task = 'recovered'")
    stage.race(Race(running, REPLACE, sweep, 1, after, commits, then=then))


def test_a_call_after_the_cancellation_of_a_successor_waits_for_the_predecessor(stage):
    after = [*RUNNING, (3, "waiting", 0, 0)]
    stage.race(Race(succeeded, "cancel(2)", REPLACE, "inserted", after, waits=True))


@pytest.mark.parametrize("commits", [True, False])
def test_two_successors_of_a_running_job(stage, commits):
    """The second successor replaces a committed first one, so only one job waits per key."""
    expected = "replaced" if commits else "inserted"
    waiting = (2 if commits else 3, "waiting", 0, 0)
    stage.race(
        Race(running, REPLACE, REPLACE, expected, [*RUNNING, waiting], commits=commits, waits=True)
    )
    assert stage.held() == [("k", waiting[0])]


def test_two_replacements_race_with_a_release(stage):
    """The later payload wins, and only one of the two replacements remains."""
    stage.select(*running)
    holder, second, third = stage.session(), stage.session(), stage.session()
    with holder.transaction():
        # Blocks both producers after they have found that the key exists.
        holder.execute("select from dedup for update")
        one = Call(second, "select " + REPLACE.replace("'2'", "'3'"))
        wait_for_lock(stage.conn, second.info.backend_pid)
        assert stage.select("release(1, 1)") == "released"
        other = Call(third, "select " + REPLACE.replace("'2'", "'4'"))
        wait_for_lock(stage.conn, third.info.backend_pid)
    assert one.end() in ("replaced", "inserted")
    assert other.end() == "replaced"
    rows = stage.conn.execute("select job_id from jobs where payload in ('3', '4')").fetchall()
    assert len(rows) == 1
    assert stage.held() == [("k", rows[0][0])]


def enqueue_many(keys, payloads, mode="ignore"):
    return (
        "string_agg(outcome, ' ' order by ordinal) from enqueue_many('q',"
        f" '{{{payloads}}}'::jsonb[], dedup_keys => '{{{keys}}}', dedup_mode => '{mode}')"
    )


@pytest.mark.parametrize("mode", ["ignore", "replace"])
@pytest.mark.parametrize("commits", [True, False])
def test_batches_with_the_same_keys_in_opposite_orders(stage, mode, commits):
    again = "existing existing" if mode == "ignore" else "replaced replaced"
    expected = again if commits else "inserted inserted"
    first = 1 if commits else 3
    final_jobs = [(first, "ready", 0, 0), (first + 1, "ready", 0, 0)]
    one, other = enqueue_many("a,b", "1,2", mode), enqueue_many("b,a", "3,4", mode)
    stage.race(Race([], one, other, expected, final_jobs, commits=commits, waits=True))


@pytest.mark.parametrize(
    ("given", "locked_row", "first"),
    [
        ("waiting", "from job where id = 1 for update", "replaced"),
        ("waiting", "from dedup where key = 'a' for update", "replaced"),
        ("running", "from dedup where key = 'a' for update", "inserted"),
        ("finished", "from dedup where key = 'a' for update", "inserted"),
    ],
)
@pytest.mark.parametrize("mode", ["ignore", "replace"])
def test_batches_in_opposite_orders_blocked_halfway(stage, mode, given, locked_row, first):
    stage.select(enqueue_many("a,m,z", "1,2,3"))
    if given in ("running", "finished"):
        stage.select("claim('q', 'w', 3)")
    if given == "finished":
        # A job that finishes while its successor is uncommitted leaves its dedup row behind.
        stage.conn.execute("delete from job")
    holder, second, third = stage.session(), stage.session(), stage.session()
    waits = mode == "replace" or given == "finished"
    with holder.transaction():
        holder.execute(f"select {locked_row}".encode())
        one = Call(second, "select " + enqueue_many("a,m,z", "5,6,7", mode))
        if waits:
            wait_for_lock(stage.conn, second.info.backend_pid)
        other = Call(third, "select " + enqueue_many("z,m,a", "8,9,10", mode))
        if waits:
            wait_for_lock(stage.conn, third.info.backend_pid)
    results = [str(call.end()).split(" ")[0] for call in (one, other)]
    if mode == "ignore":
        assert results == ["inserted" if given == "finished" else "existing", "existing"]
    else:
        assert results == [first, "replaced"]
    waiting = 0 if (given, mode) == ("running", "ignore") else 3
    assert stage.select("count(*) from jobs where state <> 'running'") == waiting
    assert [row[0] for row in stage.held()] == ["a", "m", "z"]


def test_batch_locks_jobs_in_id_order(stage):
    """purge_queue and drop_queue use the same order, which prevents deadlocks."""
    stage.select(enqueue_many("a,b", "1,2"))
    holder, second = stage.session(), stage.session()
    with holder.transaction():
        holder.execute("select from job where id = 1 for update")
        batch = Call(second, "select " + enqueue_many("b,a", "3,4", "replace"))
        wait_for_lock(stage.conn, second.info.backend_pid)
        rows = stage.conn.execute("select id from job for update skip locked").fetchall()
        assert rows == [(2,)]
    assert batch.end() == "replaced replaced"


def test_batch_locks_no_key_out_of_order(stage):
    """A batch does not return to a key that was released after the batch passed it."""
    stage.select(FIRST.replace("'k'", "'a'"))
    holder, second = stage.session(), stage.session()
    with holder.transaction(force_rollback=True):
        run_step(holder, FIRST.replace("'k'", "'b'"))
        batch = Call(second, "select " + enqueue_many("a,b", "3,4"))
        wait_for_lock(stage.conn, second.info.backend_pid)
        assert stage.select("cancel(1)") == "cancelled"
    assert batch.end() == "existing inserted"
    assert [key for key, _ in stage.held()] == ["b"]


@pytest.mark.parametrize(
    "race",
    [
        Race(held, REPLACE, DROP, 1, NONE, waits=True, then={DROPPED: 0}),
        Race(held, REPLACE, DROP, 1, NONE, commits=False, waits=True, then={DROPPED: 0}),
        Race(held, DROP, REPLACE, "inserted", [(2, "dead", 0, 0)], waits=True, then={DROPPED: 1}),
        Race(held, DROP, REPLACE, "replaced", READY, commits=False, waits=True, then={DROPPED: 0}),
        Race(running, REPLACE, DROP, 2, NONE, waits=True, then={DROPPED: 0}),
        # drop_queue cannot see the uncommitted job, so a later sweep dead-letters it.
        Race([], IGNORE, DROP, 0, [(1, "dead", 0, 0)], then={DROPPED: 1}),
    ],
    ids=str,
)
def test_dedup_races_with_drop_queue(stage, race):
    stage.race(race)
    rows = stage.conn.execute("select job_id from dedup").fetchall()
    assert rows == ([(1,)] if race.final_jobs == READY else [])


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("named_again", [True, False])
def test_predecessor_dies_while_the_successor_that_names_it_is_replaced(
    stage, named_again, commits
):
    dependent = REPLACE.replace("'k'", "'k', depends_on => '{1}', on_dead => 'run'")
    stage.select(*running, dependent)
    replace = (dependent if named_again else REPLACE).replace("'2'", "'3'")
    result = interleave(
        stage.conn,
        (stage.session(), replace),
        (stage.session(), "dead_letter(1, 1)"),
        commits=commits,
        waits=True,
    )
    assert result == ("cancelled" if commits and not named_again else "dead")
    assert stage.select("payload from claim('q', 'w')") == (3 if commits else 2)
