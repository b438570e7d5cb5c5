"""Pauses, resumes and changes of limits neither deadlock, strand jobs nor hide other groups.

Claims run no maintenance here. `RECHECK` is the step of maintenance that reads passed_over. Unlike
sweep(), it does not search for stranded groups.
"""

from itertools import product

import pytest

from harness.races.interleaving import Stage, interleave, run_step
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call
from support.schema.injection import BLOCK, blocked_call, inject, insert_at, redefine

CLAIM = "array(select job_id from claim('q', 'w', 20) order by 1)"
RECHECK = "_retry_unparks(1, 1000)"
RECORDS = "count(*) from passed_over"
CHANGES = {
    "pause_group": "pause_group('q', 'other')",
    "resume_group": "resume_group('q', 'paused')",
    "set_group_limits": "set_group_limits('q', 'full', group_limit => 3)",
    "raise_group_limit": "alter_queue('q', group_limit => 2)",
    "raise_group_rate": """alter_queue('q', options => '{"group_rate_limit": 500}')""",
    "alter_queue": "alter_queue('q', max_attempts => 9)",
    "pause_queue": "pause_queue('q')",
    "resume_queue": "resume_queue('q')",
}
LIFTS = ("resume_group", "set_group_limits", "raise_group_limit", "raise_group_rate")
TABLE_LOCKERS = CHANGES.keys() - {"pause_group", "resume_group"}
PAIRS = list(product(CHANGES, repeat=2))
CONFLICTS = [pair for pair in PAIRS if set(pair) <= set(LIFTS) or set(pair) <= TABLE_LOCKERS]

endings = pytest.mark.parametrize("commits", [True, False], ids=["commit", "rollback"])
changes = pytest.mark.parametrize("change", CHANGES)


def enqueue(key: str, count: int) -> str:
    payloads = f"array_fill('1'::jsonb, '{{{count}}}')"
    keys = f"array_fill('{key}'::text, '{{{count}}}')"
    return f"count(*) from enqueue_many('q', {payloads}, group_keys => {keys})"


@pytest.fixture(scope="module", autouse=True)
def _injected(opened: Stage) -> None:
    block = f"if current_setting('test.blocks', true) = 'on' then {BLOCK} end if;"
    inject(
        opened.conn,
        redefine("_maintain_for_claim", "return true;"),
        insert_at("park backlog lock", block),
    )


@pytest.fixture
def stage(opened: Stage) -> Stage:
    """Job 1 runs and fills its group, which has the jobs 1 to 4. The jobs 5 to 8 are paused."""
    return opened.fresh(
        "create_queue('q', visibility_timeout => '1 day')",
        enqueue("full", 4),
        "job_id from claim('q', 'w')",
        enqueue("paused", 4),
        "pause_group('q', 'paused')",
    )


def assert_slots_are_used(stage: Stage, committed: set[str]) -> None:
    """Exactly the jobs run that the committed changes allow."""
    stage.select("resume_queue('q')", RECHECK, CLAIM)
    slots = 2 if "raise_group_limit" in committed else 1
    full = [1, 2, 3][: 3 if "set_group_limits" in committed else slots]
    resumed = [5, 6][:slots] if "resume_group" in committed else []
    running = "array(select job_id from jobs where state = 'running' order by 1)"
    assert stage.select(running) == full + resumed
    assert stage.select(RECORDS) == 0


def overlap(stage: Stage, first: str, second: str, *, commits: bool = True, waits: bool = False):
    sessions = (stage.session(), first), (stage.session(), second)
    return interleave(stage.conn, *sessions, commits=commits, waits=waits)


def start_waiting(stage: Stage, step: str) -> Call:
    session = stage.session()
    call = Call(session, f"select {step}")
    wait_for_lock(stage.conn, session.info.backend_pid)
    return call


@pytest.mark.parametrize(("first", "second"), [pair for pair in PAIRS if pair not in CONFLICTS])
def test_changes_without_a_common_lock_do_not_wait(stage, first, second):
    stage.select(CLAIM)
    assert overlap(stage, CHANGES[first], CHANGES[second].replace("other", "new")) in (True, False)
    assert_slots_are_used(stage, {first, second})


@pytest.mark.parametrize(("first", "second"), CONFLICTS)
def test_a_change_waits_for_a_transaction_that_goes_on_to_make_it(stage, first, second):
    """The waiting call holds no lock that the open transaction needs for any further change."""
    stage.select(CLAIM)
    session = stage.session()
    with session.transaction():
        assert run_step(session, CHANGES[first]) in (True, False)
        waiting = start_waiting(stage, CHANGES[second])
        with session.transaction(force_rollback=True):
            assert {run_step(session, step) for step in CHANGES.values()} <= {True, False}
    assert waiting.end() in (True, False)
    assert_slots_are_used(stage, {first, second})


@changes
@pytest.mark.parametrize("before", [CLAIM, "create_queue('new')", "cancel(5)"])
def test_a_transaction_makes_a_change_after_other_work(stage, before, change):
    """Another session has meanwhile requested all the locks of a change."""
    if before != CLAIM:
        stage.select(CLAIM)
    session = stage.session()
    other = f"{CHANGES['set_group_limits']} and {CHANGES['resume_group']}"
    with session.transaction(force_rollback=True):
        run_step(session, before)
        if before == "cancel(5)":
            waiting = None
            assert stage.select(other) is True
        else:
            waiting = start_waiting(stage, other)
        assert run_step(session, CHANGES[change]) in (True, False)
    assert waiting is None or waiting.end() is True
    assert_slots_are_used(stage, {"set_group_limits", "resume_group"})


@changes
@endings
def test_only_a_lifting_change_waits_for_a_claim_that_parked_jobs(stage, change, commits):
    result = overlap(stage, CLAIM, CHANGES[change], commits=commits, waits=change in LIFTS)
    assert result in (True, False)
    assert_slots_are_used(stage, {change})


@changes
@endings
@pytest.mark.parametrize("rechecks", [0, 2])
def test_a_claim_parks_jobs_during_a_change(stage, change, commits, rechecks):
    session = stage.session()
    with session.transaction(force_rollback=not commits):
        run_step(session, CHANGES[change])
        assert stage.select(CLAIM, *[RECHECK, CLAIM] * rechecks) == []
        assert stage.select(RECORDS) == (2 if change in LIFTS else 0)
    assert_slots_are_used(stage, {change} if commits else set())


@changes
def test_a_change_commits_while_a_claim_that_overlapped_it_is_open(stage, change):
    consumer, admin = stage.session(), stage.session()
    with consumer.transaction():
        with admin.transaction():
            run_step(admin, CHANGES[change])
            assert run_step(consumer, CLAIM) == []
        stage.select(RECHECK)
    assert_slots_are_used(stage, {change})


@pytest.mark.parametrize("change", ["set_group_limits", "raise_group_limit"])
def test_a_change_commits_just_before_a_claim_parks_jobs(stage, change):
    stage.select("count(cancel(id)) from job where id > 4")
    consumer = stage.session()
    consumer.execute("set test.blocks = on")
    with blocked_call(stage.conn, consumer, f"select {CLAIM}") as claim:
        assert stage.select(CHANGES[change]) is True
    claim.end()
    assert_slots_are_used(stage, {change})


def test_open_claims_that_parked_jobs_can_each_pause_a_group(stage):
    first, second = stage.session(), stage.session()
    with first.transaction(), second.transaction():
        assert run_step(first, CLAIM) == []
        stage.select("pause_group('q', 'a')", enqueue("a", 2))
        assert run_step(second, CLAIM) == []
        assert run_step(first, "pause_group('q', 'b')") is True
        assert run_step(second, "pause_group('q', 'c')") is True


def test_an_unchanged_group_limit_does_not_wait_for_a_claim_that_parked_jobs(stage):
    assert overlap(stage, CLAIM, "alter_queue('q', group_limit => 1)") is False


def test_alter_queue_does_not_wait_for_a_claim_under_a_queue_limit(stage):
    stage.select("alter_queue('q', max_running => 9)", "enqueue('q')", CLAIM, "enqueue('q')")
    assert overlap(stage, CLAIM, "alter_queue('q', max_running => 3)") is True
    assert stage.select("enqueue('q')", CLAIM) == []


def test_removing_a_queue_limit_does_not_wait_for_a_claim_under_it(stage):
    stage.select("alter_queue('q', max_running => 9)", "enqueue('q')", CLAIM, "enqueue('q')")
    assert overlap(stage, CLAIM, "alter_queue('q', reset => '{max_running}')") is True
    # A new limit counts every running job, including this one, which is claimed without a limit.
    assert len(stage.select("enqueue('q')", CLAIM)) == 1
    running = stage.select("count(*) from jobs where state = 'running'")
    stage.select(f"alter_queue('q', max_running => {running + 1})", "enqueue('q')", "enqueue('q')")
    assert len(stage.select(CLAIM)) == 1


@endings
def test_concurrent_changes_of_different_limits_of_a_group_both_apply(stage, commits):
    first = "alter_group_limits('q', 'full', group_limit => 3)"
    second = "alter_group_limits('q', 'full', rate_limit => 7)"
    assert overlap(stage, first, second, commits=commits, waits=True) is True
    limits = "array[group_limit, rate_limit] from group_settings where group_key = 'full'"
    assert stage.select(limits) == [3 if commits else None, 7]


@pytest.mark.parametrize("change", ["resume_group", "set_group_limits"])
def test_a_waiting_change_observes_lock_timeout(stage, change):
    session, other = stage.session(), stage.session()
    other.execute("set lock_timeout = '10 ms'")
    with session.transaction():
        run_step(session, CHANGES["resume_group"])
        assert run_step(other, CHANGES[change]) == "55P03"


def test_changes_use_no_subtransaction_ids(stage):
    session = stage.session()
    with session.transaction():
        for step in CHANGES.values():
            run_step(session, step)
        writers = "array(select distinct xmin::text from group_setting)"
        own = run_step(session, "pg_current_xact_id()::xid::text")
        assert run_step(session, writers) == [own]


@pytest.mark.parametrize("key", ["full", "paused"])
def test_an_open_change_hides_no_job_behind_a_backlog(stage, key):
    stage.select(enqueue(key, 5500), enqueue("active", 1), "enqueue('q')")
    session = stage.session()
    with session.transaction():
        run_step(session, "set_group_limits('q', 'unrelated', group_limit => 5)")
        assert sorted(job for _ in range(3) for job in stage.select(CLAIM)) == [5509, 5510]


def test_a_group_continues_during_the_open_change_of_another(stage):
    session = stage.session()
    with session.transaction():
        run_step(session, "set_group_limits('q', 'unrelated', group_limit => 5)")
        assert stage.select(CLAIM, "ack(1, 1)", CLAIM) == [2]
        assert stage.select(CLAIM, RECHECK, "ack(2, 1)", CLAIM) == [3]


@pytest.mark.parametrize("claim_first", [True, False])
def test_a_change_and_the_keyless_jobs_of_a_policy_do_not_meet(opened, claim_first):
    stage = opened.fresh("create_queue('q', policy => 'singleton')", "enqueue('q')")
    claim, change = "job_id from claim('q', 'w')", "set_group_limits('q', 'a', rate_limit => 5)"
    if claim_first:
        assert overlap(stage, claim, change) is True
    else:
        assert overlap(stage, change, claim) == 1
