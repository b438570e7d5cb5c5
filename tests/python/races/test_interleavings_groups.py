"""Races within a group: the group limit holds and no job is stranded.

Jobs belong to group "g" unless a test says otherwise.
"""

import pytest

from harness.races.interleaving import Race, interleave, late, run_step
from support.postgres.servers import wait_for_lock, wait_until
from support.postgres.sql import Call

ENQUEUE = "job_id from enqueue('q', group_key => 'g')"
CLAIM = "job_id from claim('q', 'w')"
NEXT = "job_id from claim('q', 'w', 9)"
"""Requests more jobs than can run, which makes the claim park the group's backlog."""
ACK = "ack(1, 1)"
RETRY = "retry(1, 1)"
DEAD_LETTER = "dead_letter(1, 1)"
CANCEL = "cancel(1)"
SUSPEND = "suspend(2)"

RUNNING = (1, "running", 1, 1)
SECOND_RUNS = (2, "running", 1, 1)
SECOND_WAITS = (2, "waiting", 0, 0)
THIRD_WAITS = (3, "waiting", 0, 0)

two = [ENQUEUE, ENQUEUE]
busy = [ENQUEUE, CLAIM]
behind = [*two, CLAIM]
"""Job 1 is running. Job 2 is due but not yet parked."""
parked = [*behind, CLAIM]
"""Job 1 is running. A claim has parked job 2."""


@pytest.mark.parametrize("end", [ACK, DEAD_LETTER, CANCEL])
@pytest.mark.parametrize("given", [busy, parked])
@pytest.mark.parametrize("commits", [True, False])
def test_enqueue_races_with_finishing_the_group_head(stage, given, end, commits):
    """Neither call blocks, and the next job can be claimed afterwards."""
    result = {ACK: "acked", DEAD_LETTER: "dead", CANCEL: "cancelled"}[end]
    left = [(1, "dead", 1, 1)] if end == DEAD_LETTER else []
    following = 2 if given == parked or commits else None
    new = 3 if given == parked else 2
    second = [SECOND_RUNS] if following else []
    third = [THIRD_WAITS] if given == parked and commits else []
    after = {NEXT: following}
    final_jobs = [*left, *second, *third]
    stage.race(Race(given, ENQUEUE, end, result, final_jobs, commits=commits, then=after))

    # Repeat with the two calls swapped.
    stage.fresh("create_queue('q', keep_done => '0', retry_delay => '0')")
    if commits:
        final_jobs = [*left, SECOND_RUNS, *([THIRD_WAITS] if given == parked else [])]
        after = {NEXT: 2}
    else:
        waiting = (new, "waiting", 0, 0)
        final_jobs = [RUNNING, *([SECOND_WAITS] if given == parked else []), waiting]
        after = {NEXT: None}
    stage.race(Race(given, end, ENQUEUE, new, final_jobs, commits=commits, then=after))


@pytest.mark.parametrize("commits", [True, False])
def test_two_producers_in_an_idle_group(stage, commits):
    """The job that commits first runs first, even if the other was enqueued earlier."""
    first, second = stage.session(), stage.session()
    with first.transaction(force_rollback=not commits):
        assert run_step(first, ENQUEUE) == 1
        assert run_step(second, ENQUEUE) == 2
        assert stage.select(CLAIM) == 2
    assert stage.select(CLAIM) is None
    assert stage.job_states() == ([(1, "waiting", 0, 0)] if commits else []) + [SECOND_RUNS]
    assert stage.select("ack(2, 1)", CLAIM) == (1 if commits else None)


@pytest.mark.parametrize(
    "race",
    [
        Race(two, CLAIM, CLAIM, None, [RUNNING, SECOND_WAITS], then={NEXT: None}),
        Race(two, CLAIM, CLAIM, None, [RUNNING, SECOND_WAITS], commits=False, then={NEXT: 1}),
        Race(behind, ACK, CLAIM, None, [SECOND_RUNS], then={NEXT: 2}),
        Race(behind, ACK, CLAIM, None, [RUNNING, SECOND_WAITS], commits=False, then={NEXT: None}),
        Race(parked, ACK, CLAIM, None, [SECOND_RUNS], then={NEXT: 2}),
        Race(parked, ACK, CLAIM, None, [RUNNING, SECOND_WAITS], commits=False, then={NEXT: None}),
        Race(behind, RETRY, CLAIM, None, [(1, "running", 2, 2), SECOND_WAITS], then={NEXT: 1}),
        Race(parked, RETRY, CLAIM, None, [(1, "running", 2, 2), SECOND_WAITS], then={NEXT: 1}),
    ],
    ids=str,
)
def test_claims_of_one_group(stage, race):
    stage.race(race)


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("end", [ACK, DEAD_LETTER, CANCEL])
def test_finishing_the_head_unparks_a_concurrently_parked_job(stage, end, commits):
    """The claim locks the group head before it parks the second job."""
    result = {ACK: "acked", DEAD_LETTER: "dead", CANCEL: "cancelled"}[end]
    left = [(1, "dead", 1, 1)] if end == DEAD_LETTER else []
    race = Race(
        behind, CLAIM, end, result, [*left, SECOND_RUNS], commits=commits, waits=True,
        then={NEXT: 2},
    )  # fmt: skip
    stage.race(race)


STRANDED = "count from sweep() where task = 'stranded'"


@pytest.mark.parametrize(
    "race",
    [
        Race(parked, SUSPEND, ACK, "acked", [(2, "suspended", 0, 0)], then={STRANDED: 0}),
        # The ack skips the locked job, and the next sweep unparks it.
        Race(parked, SUSPEND, ACK, "acked", [SECOND_RUNS], commits=False,
            then={STRANDED: 1, CLAIM: 2}),
        Race(parked, "cancel(2)", ACK, "acked", [], then={STRANDED: 0}),
        Race(parked, ACK, "cancel(2)", "cancelled", [], waits=True, then={STRANDED: 0}),
        Race(parked, ACK, SUSPEND, "suspended", [(2, "suspended", 0, 0)], waits=True,
            then={NEXT: None, STRANDED: 0}),
    ],
    ids=str,
)  # fmt: skip
def test_head_finishes_while_the_next_job_is_locked(stage, race):
    stage.race(race)


@pytest.mark.parametrize("commits", [True, False])
def test_third_job_runs_if_the_second_is_cancelled(stage, commits):
    stage.select(*parked, ENQUEUE, CLAIM)
    first, second = stage.session(), stage.session()
    result = interleave(
        stage.conn, (first, "cancel(2)"), (second, ACK), commits=commits, waits=False
    )
    assert result == "acked"
    assert stage.select(CLAIM) == (3 if commits else 2)
    assert stage.select(CLAIM) is None
    assert stage.select("ack(2, 1)", CLAIM) == (None if commits else 3)


RECOVER = late("count from sweep() where task = 'recovered'")
REQUEUE_LATE = late("count from sweep() where task = 'late'")


@pytest.mark.parametrize(
    "race",
    [
        Race(parked, ACK, RECOVER, 0, [SECOND_RUNS], then={REQUEUE_LATE: 1, late(NEXT): 2}),
        Race(parked, ACK, RECOVER, 0, [(1, "running", 2, 2), SECOND_WAITS], commits=False,
            then={REQUEUE_LATE: 0, late(NEXT): 1}),
        Race(parked, RECOVER, ACK, "lost", [(1, "running", 2, 2), SECOND_WAITS], waits=True,
            then={REQUEUE_LATE: 0, late(NEXT): 1}),
        Race(parked, RECOVER, ACK, "acked", [SECOND_RUNS], commits=False, waits=True,
            then={REQUEUE_LATE: 0, late(NEXT): 2}),
    ],
    ids=str,
)  # fmt: skip
def test_sweep_races_with_the_ack_of_the_head(stage, race):
    """A job whose lease expired keeps its group slot."""
    stage.race(race)


@pytest.mark.parametrize("commits", [True, False])
def test_group_batch_stops_before_a_locked_job(stage, commits):
    claim = "count(*) from claim_group('q', 'w', 9)"
    second = (2, "suspended", 0, 0) if commits else SECOND_WAITS
    final_jobs = [RUNNING, second, THIRD_WAITS]
    stage.race(
        Race([ENQUEUE, *two], SUSPEND, claim, 1, final_jobs, commits=commits, then={claim: 0})
    )


@pytest.mark.parametrize("commits", [True, False])
def test_concurrent_claims_respect_a_group_limit_of_two(stage, commits):
    stage.select("alter_queue('q', group_limit => 2)", *two, ENQUEUE)
    first, second = stage.session(), stage.session()
    assert (
        interleave(stage.conn, (first, CLAIM), (second, CLAIM), commits=commits, waits=False)
        is None
    )
    assert [stage.select(CLAIM) for _ in range(3)] == ([2, None, None] if commits else [1, 2, None])
    assert stage.select("ack(1, 1)", CLAIM) == 3


UNBLOCK = "unblock_group('q', 'g')"
REDRIVE = "job_id from redrive('{1}')"
DISCARD = "discard_dead('{1}')"


@pytest.mark.parametrize(
    ("one", "other", "commits", "expected", "runs"),
    [
        (UNBLOCK, UNBLOCK, True, 0, 2),
        (UNBLOCK, UNBLOCK, False, 1, 2),
        (UNBLOCK, REDRIVE, True, 1, 1),
        (UNBLOCK, REDRIVE, False, 1, 1),
        (REDRIVE, UNBLOCK, True, 0, 1),
        (REDRIVE, UNBLOCK, False, 1, 2),
        (DISCARD, UNBLOCK, True, 0, 2),
        (DISCARD, REDRIVE, True, "JQ003", 2),
        (REDRIVE, DISCARD, True, "JQ003", 1),
    ],
)
def test_two_calls_unblock_the_same_group(stage, one, other, commits, expected, runs):
    stage.select("alter_queue('q', dead_group => 'block')", *two, CLAIM, DEAD_LETTER)
    assert stage.select(CLAIM) is None
    first, second = stage.session(), stage.session()
    result = interleave(stage.conn, (first, one), (second, other), commits=commits, waits=True)
    assert result == expected
    assert stage.select(CLAIM) == runs
    assert stage.select(CLAIM) is None


def test_unblock_waits_for_a_claim_that_parks_the_backlog(stage):
    stage.select("alter_queue('q', dead_group => 'block')", *two, CLAIM, DEAD_LETTER)
    claimer, other = stage.session(), stage.session()
    with claimer.transaction():
        assert run_step(claimer, CLAIM) is None
        unblock = Call(other, f"select {UNBLOCK}")
        wait_for_lock(stage.conn, other.info.backend_pid)
    assert unblock.end() == 1
    assert stage.select(CLAIM) == 2


def test_acks_of_group_heads_in_opposite_orders_do_not_deadlock(stage):
    stage.select(*(f"enqueue('q', group_key => '{key}')" for key in "abcdabcd"))
    all_next = "string_agg(job_id::text, ' ' order by job_id) from claim('q', 'w', 9)"
    assert stage.select(all_next) == "1 2 3 4"
    assert stage.select(CLAIM) is None
    holder, first, second = stage.session(), stage.session(), stage.session()
    with holder.transaction():
        holder.execute("select from job where id = 2 for update")
        one = Call(first, "select string_agg(outcome, ' ') from ack_many('{4,2,1}', '{1,1,1}')")
        wait_for_lock(stage.conn, first.info.backend_pid)
        other = Call(second, "select string_agg(outcome, ' ') from ack_many('{1,3,4}', '{1,1,1}')")
        wait_for_lock(stage.conn, second.info.backend_pid)
    assert one.end() == "acked acked acked"
    assert other.end() == "gone acked gone"
    assert stage.select(all_next) == "5 6 7 8"


@pytest.mark.parametrize("claim", [CLAIM, "job_id from claim_group('q', 'w', 1)"])
def test_claim_skips_locked_grouped_jobs(stage, claim):
    """The claim scans further when all of its first candidates are locked."""
    stage.select(*(f"enqueue('q', group_key => '{key}')" for key in "abc"), "enqueue('q')")
    with stage.session().transaction() as transaction:
        transaction.connection.execute("select suspend(1), suspend(2)")
        assert stage.select(claim) == 3
        assert stage.select(claim) == 4
        assert stage.select(claim) is None


@pytest.mark.parametrize("claim", [CLAIM, "job_id from claim_group('q', 'w', 1)"])
def test_claim_skips_a_locked_ungrouped_job(stage, claim):
    stage.select("enqueue('q')", "enqueue('q')", ENQUEUE)
    with stage.session().transaction() as transaction:
        transaction.connection.execute("select suspend(1)")
        assert [stage.select(claim) for _ in range(3)] == [2, 3, None]


def test_limited_claim_does_not_wait_for_an_open_ack(stage):
    """The job counts towards max_running until the ack commits, even if its lease expires."""
    given = ["alter_queue('q', max_running => 1)", "enqueue('q')", "enqueue('q')", CLAIM]
    then = {late(CLAIM): 2}
    stage.race(Race(given, ACK, late(CLAIM), None, [(2, "running", 1, 1)], then=then))


@pytest.mark.parametrize("commits", [True, False])
def test_two_claims_from_a_queue_with_a_limit(stage, commits):
    """An uncommitted claim counts towards max_running."""
    given = ["alter_queue('q', max_running => 1)", "enqueue('q')", "enqueue('q')"]
    then = {CLAIM: None if commits else 1}
    final_jobs = [RUNNING, (2, "ready", 0, 0)]
    stage.race(Race(given, CLAIM, CLAIM, None, final_jobs, commits=commits, then=then))


@pytest.mark.parametrize(
    ("given", "runs"),
    [
        (behind, None),
        ([*behind, "reprioritize(2, 5)"], None),
        ([*two, "count(*) from claim_group('q', 'w', 9)", "release(1, 1)", "release(2, 1)"], 1),
    ],
    ids=["new", "reprioritized", "released"],
)
def test_claim_does_not_wait_to_park_a_locked_job(stage, given, runs):
    stage.select(*given)
    with stage.session().transaction() as transaction:
        run_step(transaction.connection, SUSPEND)
        assert stage.select(NEXT) == runs
    assert stage.select("state from jobs where job_id = 2") == "suspended"


def test_claim_does_not_wait_for_unblock_group(stage):
    stage.select("alter_queue('q', dead_group => 'block')", *two, CLAIM, DEAD_LETTER)
    with stage.session().transaction() as transaction:
        run_step(transaction.connection, UNBLOCK)
        assert stage.select(NEXT) is None
    assert stage.select(CLAIM) == 2


def test_long_backlog_behind_an_open_ack_hides_no_other_job(stage):
    """The claim parks the backlog without locking the head, and a later sweep unparks it."""
    keys = "group_keys => array_fill('g'::text, '{8000}')"
    backlog = f"count(*) from enqueue_many('q', array_fill('1'::jsonb, '{{8000}}'), {keys})"
    stage.select(backlog, "enqueue('q')", CLAIM)
    ending = stage.session()
    with ending.transaction():
        assert run_step(ending, ACK) == "acked"
        assert stage.select(CLAIM) == 8001
    stage.select("sweep()")
    assert stage.select(CLAIM) == 2


def test_many_groups_with_open_acks_hide_no_other_job(stage):
    """Claims get past these groups and past the long backlog of another group."""

    def enqueue(count, keys):
        payloads = f"array_fill('1'::jsonb, '{{{count}}}')"
        return f"count(*) from enqueue_many('q', {payloads}, group_keys => {keys}::text[])"

    stage.select(
        enqueue(300, "array(select generate_series(1, 300))"),
        ENQUEUE,
        "count(*) from claim('q', 'w', 200)",
        "count(*) from claim('q', 'w', 101)",
        enqueue(900, "array(select mod(i, 300) + 1 from generate_series(1, 900) i)"),
        enqueue(6000, "array_fill('g'::text, '{6000}')"),
        "enqueue('q')",
    )
    ending = stage.session()
    with ending.transaction():
        leases = "array(select generate_series(1, 300)), array_fill(1::bigint, '{300}')"
        assert run_step(ending, f"count(*) from ack_many({leases}) where outcome = 'acked'") == 300
        wait_until(lambda: stage.select(CLAIM) == 7202, 5)


def test_thousands_of_running_jobs_hide_no_ready_job(stage):
    """An open producer holds the watermark back, so claims must scan the running jobs."""
    producer = stage.session()
    with producer.transaction():
        assert run_step(producer, "job_id from enqueue('q')") == 1
        free = "count(*) from enqueue_many('q', array_fill('1'::jsonb, '{5100}'))"
        stage.select(ENQUEUE, free, "count(*) from claim('q', 'w', 5100)")
        assert stage.select(CLAIM) == 5102


def test_grouped_claim_requires_read_committed(stage):
    """An old snapshot does not show the current slot holders. Producers may use any level."""
    old = stage.session(isolation="repeatable read")
    assert run_step(old, ENQUEUE) == 1
    assert run_step(old, CLAIM) == "25001"
    assert stage.select(CLAIM) == 1
