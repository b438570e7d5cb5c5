"""Races with the pause and the rate of a group: the limits hold and no job is stranded or delayed.

Jobs belong to group "g". Claims run no maintenance, because it would repair a stranded group.
"""

import pytest

from harness.races.interleaving import Stage, interleave, late, run_step
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call
from support.schema.injection import BLOCK, blocked_call, inject, insert_at, redefine

ENQUEUE = "job_id from enqueue('q', group_key => 'g')"
CLAIMS = {
    "claim": "array(select job_id from claim('q', 'w', 9))",
    "claim_group": "array(select job_id from claim_group('q', 'w', 9))",
    "pop": "array(select job_id from pop('q', 9))",
    "settle_and_claim": "array(select job_id from settle_and_claim('{q}', 'w', 9))",
}
CLAIM = CLAIMS["claim"]
CLAIM_ONE = "job_id from claim('q', 'w')"
PAUSE = "pause_group('q', 'g')"
RESUME = "resume_group('q', 'g')"
ACK_RUNNING = "count(ack(id, token)) from job where lease_until is not null"
IS_DUE = "next_run_at('q') <= _now()"
POSTPONED = "array(select id from job where run_at > _now() and run_at < 'infinity' order by id)"
STARTS = "sum(n) from group_throttle, unnest(starts) n"
RECHECK = "count(*) from sweep()"
REMOVED = ("cancelled", "suspended")
POINTS = ("grouped claim update", "record group starts", "hold group lock", "postpone group")


def own_rate(limit: int) -> str:
    return f"set_group_limits('q', 'g', rate_limit => {limit}, rate_interval => '1 hour')"


def queue_rate(limit: int) -> str:
    options = f'{{"group_rate_limit": {limit}, "group_rate_interval": "1 hour"}}'
    return f"alter_queue('q', options => '{options}')"


LIFTS = {
    "resume_group": ([CLAIM_ONE, PAUSE], RESUME),
    "set_group_limits": ([own_rate(1), CLAIM_ONE], own_rate(100)),
    "alter_queue": ([queue_rate(1), CLAIM_ONE], queue_rate(100)),
}
"""The steps that start job 1 and stop the group, and the step that lets the group continue."""

lifts = pytest.mark.parametrize(("stop", "lift"), LIFTS.values(), ids=LIFTS)
endings = pytest.mark.parametrize("commits", [True, False], ids=["commit", "rollback"])


@pytest.fixture(scope="module", autouse=True)
def _injected(opened: Stage) -> None:
    blocks = [
        insert_at(point, f"if current_setting('test.point', true) = '{point}' then {BLOCK} end if;")
        for point in POINTS
    ]
    inject(opened.conn, redefine("_maintain_for_claim", "return true;"), *blocks)


@pytest.fixture(params=[1, 3])
def slots(request: pytest.FixtureRequest) -> int:
    return request.param


@pytest.fixture(params=["fifo", "round_robin"])
def stage(request: pytest.FixtureRequest, opened: Stage, slots: int) -> Stage:
    """A queue with the jobs 1 to 5."""
    return opened.fresh(
        f"""create_queue('q', retry_delay => '0', visibility_timeout => '1 day',
            group_limit => {slots}, options => '{{"group_order": "{request.param}"}}')""",
        *[ENQUEUE] * 5,
    )


def overlap(stage: Stage, first: str, second: str, *, commits: bool = True, waits: bool = False):
    sessions = (stage.session(first), first), (stage.session(second), second)
    return interleave(stage.conn, *sessions, commits=commits, waits=waits)


def blocked_at(stage: Stage, point: str, step: str):
    session = stage.session(step)
    session.execute("select set_config('test.point', %s, false)", [point])
    return blocked_call(stage.conn, session, f"select {step}")


def assert_continues(stage: Stage, slots: int, jobs: list[int]) -> None:
    """The remaining jobs are due, and each claim fills all slots with the next ones."""
    stage.select(ACK_RUNNING)
    for start in range(0, len(jobs), slots):
        assert stage.select(IS_DUE)
        assert sorted(stage.select(CLAIM)) == jobs[start : start + slots]
        stage.select(ACK_RUNNING)
    assert stage.select(CLAIM) == []


def started_among_other_groups(stage: Stage) -> list[int]:
    """Returns the next jobs after the group can continue, when no claim is short of jobs."""
    stage.select(*[late(f"enqueue('q', group_key => '{key}')") for key in "abc" * 5])
    return [stage.select(late("job_id from pop('q')")) for _ in range(9)]


@endings
@pytest.mark.parametrize("claim", CLAIMS.values(), ids=CLAIMS)
def test_two_claims_share_the_last_start_of_a_rate(stage, slots, claim, commits):
    stage.select(own_rate(2), CLAIM_ONE, ACK_RUNNING)
    assert overlap(stage, claim, claim, commits=commits) == []
    stage.select(ACK_RUNNING)
    assert stage.select(claim) == ([] if commits else [2])
    assert stage.select(ACK_RUNNING, claim) == []
    assert stage.select(STARTS) == 2
    assert stage.select(late(CLAIM)) == [3, 4][:slots]


@pytest.mark.parametrize("point", POINTS[:2])
def test_a_claim_skips_a_group_whose_start_is_not_yet_counted(stage, point):
    stage.select(own_rate(1))
    with blocked_at(stage, point, CLAIM) as first:
        assert stage.select(CLAIM) == []
    assert first.end() == [1]
    assert stage.select(ACK_RUNNING, CLAIM) == []


@endings
@pytest.mark.parametrize("claim", CLAIMS.values(), ids=CLAIMS)
def test_a_pause_applies_from_its_commit(stage, claim, commits):
    assert overlap(stage, PAUSE, CLAIM_ONE, commits=commits) == 1
    assert stage.select(ACK_RUNNING, claim)[:1] == ([] if commits else [2])


def test_a_pause_applies_to_a_transaction_that_began_before_it(stage):
    consumer = stage.session()
    with consumer.transaction():
        assert run_step(consumer, "job_id from pop('q')") == 1
        assert stage.select(PAUSE)
        assert run_step(consumer, CLAIM) == []


@lifts
@endings
def test_a_change_waits_for_a_claim_that_postponed_a_job(stage, slots, stop, lift, commits):
    stage.select(*stop, ACK_RUNNING, ENQUEUE)
    assert overlap(stage, CLAIM, lift, commits=commits, waits=True) is True
    assert_continues(stage, slots, [2, 3, 4, 5, 6])


@lifts
@endings
def test_a_job_that_is_postponed_during_a_change_continues(stage, slots, stop, lift, commits):
    stage.select(*stop, ACK_RUNNING, ENQUEUE)
    assert overlap(stage, lift, CLAIM, commits=commits) == []
    stage.select(RECHECK)
    if not commits:
        assert stage.select(CLAIM) == []
        assert stage.select(POSTPONED)[0] == 2
        assert stage.select(lift)
    assert_continues(stage, slots, [2, 3, 4, 5, 6])


def test_a_job_that_is_postponed_during_the_change_of_another_group_stays_so(stage):
    stage.select("pause_group('q', 'g', duration => '10 min')")
    assert overlap(stage, "set_group_limits('q', 'other', 5)", CLAIM) == []
    assert stage.select(RECHECK, POSTPONED) == [1]


@lifts
def test_a_change_commits_just_before_a_claim_holds_the_group(stage, slots, stop, lift):
    stage.select(*stop, ACK_RUNNING, ENQUEUE)
    with blocked_at(stage, "hold group lock", CLAIM) as claim:
        assert stage.select(lift)
    started = claim.end()
    assert started == [2, 3, 4][: len(started)]
    assert_continues(stage, slots, [2, 3, 4, 5, 6][len(started) :])


@pytest.mark.parametrize("change", [RESUME, own_rate(5)], ids=["resume", "set"])
def test_a_consumer_can_pause_a_group_while_a_change_waits_for_its_claim(stage, change):
    stage.select("pause_group('q', 'g', duration => '10 min')")
    consumer, admin = stage.session(), stage.session()
    with consumer.transaction():
        assert run_step(consumer, CLAIM) == []
        waiting = Call(admin, f"select {change}")
        wait_for_lock(stage.conn, admin.info.backend_pid)
        assert run_step(consumer, PAUSE) is True
    assert waiting.end() is True


def test_resume_waits_for_a_claim_that_is_about_to_postpone_a_job(stage, slots):
    stage.select(PAUSE)
    admin = stage.session()
    with blocked_at(stage, "postpone group", CLAIM) as claim:
        resume = Call(admin, f"select {RESUME}")
        wait_for_lock(stage.conn, admin.info.backend_pid)
    assert (claim.end(), resume.end()) == ([], True)
    assert_continues(stage, slots, [1, 2, 3, 4, 5])


@endings
@pytest.mark.parametrize("remove", ["cancel(1)", "suspend(1)"])
@pytest.mark.parametrize("head", [[], [CLAIM_ONE, "release(1, 1)"]], ids=["queued", "holder"])
@pytest.mark.parametrize("claim_first", [True, False])
def test_the_first_job_is_removed_while_a_claim_holds_the_group(
    stage, slots, head, remove, claim_first, commits
):
    stage.select(*head, "pause_group('q', 'g', duration => '10 min')")
    if claim_first:
        assert overlap(stage, CLAIM, remove, commits=commits, waits=True) in REMOVED
    else:
        assert overlap(stage, remove, CLAIM, commits=commits) == []
    jobs = [2, 3, 4, 5] if claim_first or commits else [1, 2, 3, 4, 5]
    assert stage.select(CLAIM) == []
    assert sorted(stage.select(late(CLAIM))) == jobs[:slots]


@endings
@pytest.mark.parametrize("remove", ["cancel(1)", "suspend(1)"])
def test_the_postponed_job_is_removed_during_a_resume(stage, slots, remove, commits):
    stage.select(PAUSE, CLAIM)
    assert overlap(stage, remove, RESUME, commits=commits) is True
    stage.select(RECHECK)
    assert_continues(stage, slots, [2, 3, 4, 5] if commits else [1, 2, 3, 4, 5])


@endings
@pytest.mark.parametrize("end", ["ack(1, 1)", "cancel(1)", "release(1, 1)"])
@pytest.mark.parametrize("claim_first", [True, False])
def test_a_running_job_ends_while_a_claim_holds_the_group(stage, slots, end, claim_first, commits):
    stage.select(CLAIM_ONE, PAUSE)
    overlap(stage, *((CLAIM, end) if claim_first else (end, CLAIM)), commits=commits)
    assert stage.select(CLAIM) == []
    assert stage.select(RESUME)
    released = end.startswith("release") and (claim_first or commits)
    assert_continues(stage, slots, [1, 2, 3, 4, 5] if released else [2, 3, 4, 5])


@pytest.mark.parametrize("remove", ["cancel(1)", "suspend(1)"])
@pytest.mark.parametrize("before", ["queued", "postponed alone"])
def test_an_old_snapshot_cannot_remove_the_job_that_others_are_parked_behind(
    stage, slots, before, remove
):
    stage.select("count(cancel(id)) from job where id > 1", CLAIM_ONE, "release(1, 1)", PAUSE)
    if before == "postponed alone":
        stage.select(CLAIM)
    old = stage.session(isolation="repeatable read")
    with old.transaction():
        run_step(old, "count(*) from job")
        assert stage.select(ENQUEUE, ENQUEUE, CLAIM) == []
        assert run_step(old, remove) in ("40001", "25001")
    stage.select(remove, RESUME)
    assert_continues(stage, slots, [6, 7])


def test_an_old_snapshot_acks_the_running_job_of_a_held_group(stage, slots):
    stage.select(CLAIM_ONE, "pause_group('q', 'g', duration => '10 min')")
    old = stage.session(isolation="repeatable read")
    with old.transaction():
        run_step(old, "count(*) from job")
        assert stage.select(CLAIM) == []
        assert run_step(old, "ack(1, 1)") == "acked"
    assert stage.select(late(CLAIM)) == [2, 3, 4][:slots]


@endings
@pytest.mark.parametrize("claim_first", [True, False])
def test_a_sweep_of_old_starts_keeps_the_new_ones(stage, claim_first, commits):
    stage.select(own_rate(1), CLAIM_ONE, ACK_RUNNING)
    claim, sweep = late(CLAIM), late("_sweep_group_limits(100)")
    overlap(stage, *((claim, sweep) if claim_first else (sweep, claim)), commits=commits)
    stage.select(late(ACK_RUNNING))
    assert stage.select(claim) == ([2] if claim_first and not commits else [])
    assert stage.select(late(ACK_RUNNING), claim) == []


def test_a_sweep_deletes_the_row_that_a_claim_has_read(stage):
    stage.select(own_rate(1), CLAIM_ONE, ACK_RUNNING)
    ahead = stage.session()
    ahead.execute("set test.ahead = '1 hour 30 s'")
    sweeper = stage.session(late(""))
    with sweeper.transaction():
        run_step(sweeper, "_sweep_group_limits(100)")
        assert run_step(ahead, CLAIM) == [2]
    assert stage.select(STARTS) == 1
    run_step(ahead, ACK_RUNNING)
    assert run_step(ahead, CLAIM) == []


@pytest.mark.parametrize("head", [[], [CLAIM_ONE, "release(1, 1)"]], ids=["queued", "holder"])
def test_suspending_a_postponed_job_does_not_delay_it(stage, slots, head):
    stage.select(*head, PAUSE, CLAIM)
    assert stage.select(POSTPONED) == [1]
    stage.select("suspend(1)", RESUME, "resume(1)")
    assert stage.select(POSTPONED) == []
    assert_continues(stage, slots, [1, 2, 3, 4, 5])


def test_a_job_that_is_parked_after_a_later_one_was_postponed_starts_first(stage):
    stage.select(own_rate(1), "pause_group('q', 'g', duration => '10 min')")
    overlap(stage, "cancel(1)", CLAIM, commits=False)
    assert stage.select(CLAIM) == []
    assert stage.select(POSTPONED) == [2]
    assert 1 in started_among_other_groups(stage)


def test_a_retry_in_an_exhausted_group_starts_first(stage):
    stage.select(own_rate(1), CLAIM_ONE, "retry(1, 1)", CLAIM)
    assert 1 in started_among_other_groups(stage)


def test_a_parked_job_that_can_expire_starts_before_a_later_postponed_one(stage):
    stage.select("purge_queue('q')", "alter_queue('q', expires_in => '1 day')", *[ENQUEUE] * 5)
    stage.select(own_rate(1), "pause_group('q', 'g', duration => '10 min')")
    overlap(stage, "cancel(6)", CLAIM, commits=False)
    assert stage.select(CLAIM) == []
    assert stage.select(POSTPONED) == [7]
    assert 6 in started_among_other_groups(stage)


def test_a_locked_job_does_not_use_the_rate(stage):
    stage.select(own_rate(1))
    assert overlap(stage, "cancel(1)", CLAIM, commits=False) == []
    assert stage.select(STARTS) is None
    assert stage.select(CLAIM) == [1]


def test_a_claim_postpones_another_job_while_the_postponed_one_is_locked(stage):
    stage.select("pause_group('q', 'g', duration => '10 min')", CLAIM, ENQUEUE)
    assert overlap(stage, "id from job where id = 1 for update", CLAIM) == []
    assert stage.select(POSTPONED) == [1, 2]


def test_a_claim_does_not_postpone_a_locked_parked_job(stage, slots):
    stage.select(CLAIM, CLAIM, "pause_group('q', 'g', duration => '10 min')", ENQUEUE)
    assert overlap(stage, f"id from job where id = {slots + 1} for update", CLAIM) == []
    assert stage.select(POSTPONED) == [slots + 2]
