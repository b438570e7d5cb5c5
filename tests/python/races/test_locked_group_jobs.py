"""A row lock on a job delays no other group, and lets no later job of a sequence start first.

A claim passes the locked job of a tenant if it has further candidates there. It has none if it
takes one job or one batch, or if the locked job is parked ahead of them.
"""

import pytest

from harness.races.interleaving import Stage, interleave, lock_all, run_step
from support.schema.injection import BLOCK, blocked_call, inject, insert_at, redefine

ENQUEUE = "enqueue('q', group_key => 'g')"
BACKLOG = """count(*) from enqueue_many(
    'q', array_fill('1'::jsonb, '{5500}'), group_keys => array_fill('g'::text, '{5500}'))"""
ROUND_ROBIN = """alter_queue('q', options => '{"group_order": "round_robin"}')"""
SEQUENCES = {
    "one slot": "1",
    "own slot": "alter_queue('q', group_limit => 3), set_group_limits('q', 'g', group_limit => 1)",
}
TENANTS = {
    "queue": "alter_queue('q', group_limit => 3)",
    "unlimited": "alter_queue('q', group_limit => unlimited())",
    "own": "set_group_limits('q', 'g', group_limit => 3)",
}
LIMITS = SEQUENCES | TENANTS
CLAIMS = {
    "claim": "claim('q', 'w', 9)",
    "claim one": "claim('q', 'w')",
    "claim_group": "claim_group('q', 'w', 9)",
    "max_bytes": "settle_and_claim('{q}', 'w', 9, max_bytes => 1000)",
}
CLAIM = CLAIMS["claim"]
RECHECK = "_retry_unparks(1, 1000)"

limits = pytest.mark.parametrize("limit", LIMITS.values(), ids=LIMITS)
sequences = pytest.mark.parametrize("limit", SEQUENCES.values(), ids=SEQUENCES)
tenants = pytest.mark.parametrize("limit", TENANTS.values(), ids=TENANTS)


@pytest.fixture(scope="module", autouse=True)
def _injected(opened: Stage) -> None:
    block = f"if current_setting('test.blocks', true) = 'on' then {BLOCK} end if;"
    point = insert_at("grouped claim update", block)
    inject(opened.conn, redefine("_maintain_for_claim", "return true;"), point)


def started(stage: Stage, claim: str = CLAIM) -> list[int]:
    """Claims and acks until no job can start. Returns the jobs in the order of the claims."""
    jobs = []
    while batch := stage.select(f"array(select job_id from {claim} order by 1)"):
        assert isinstance(batch, list), f"the claim raised {batch}"
        stage.select("count(ack(id, token)) from job where lease_until is not null")
        jobs += batch
    return jobs


@sequences
@pytest.mark.parametrize("claim", CLAIMS.values(), ids=CLAIMS)
@pytest.mark.parametrize("order", ["1", ROUND_ROBIN], ids=["fifo", "round_robin"])
@pytest.mark.parametrize("locked", [1, 2])
def test_an_open_signal_stops_its_sequence_at_the_job(stage, limit, claim, order, locked):
    stage.select(limit, order, *[ENQUEUE] * 4, "enqueue('q', group_key => 'h')", "enqueue('q')")
    sender = stage.session()
    with sender.transaction():
        run_step(sender, f"signal({locked}, 'approved')")
        assert sorted(started(stage, claim)) == [*range(1, locked), 5, 6]
    stage.select(RECHECK)
    assert started(stage, claim) == [*range(locked, 5)]


@tenants
@pytest.mark.parametrize("claim", CLAIMS.values(), ids=CLAIMS)
@pytest.mark.parametrize("order", ["1", ROUND_ROBIN], ids=["fifo", "round_robin"])
@pytest.mark.parametrize("locked", [1, 2])
def test_an_open_signal_on_a_job_of_a_tenant(stage, limit, claim, order, locked):
    stage.select(limit, order, *[ENQUEUE] * 4, "enqueue('q', group_key => 'h')", "enqueue('q')")
    sender = stage.session()
    with sender.transaction():
        run_step(sender, f"signal({locked}, 'approved')")
        early = sorted(started(stage, claim))
    stops = claim == CLAIMS["claim one"] or (claim, locked) == (CLAIMS["claim_group"], 1)
    late = [*range(locked, 5)] if stops else [locked]
    assert early == [job for job in range(1, 7) if job not in late]
    assert started(stage, claim) == late


@limits
@pytest.mark.parametrize("claim", [CLAIM, CLAIMS["claim_group"]])
@pytest.mark.parametrize("lock", ["signal(1, 'approved')", "suspend(1)"])
@pytest.mark.parametrize("given", ["1", f"count(*) from {CLAIM}"], ids=["queued", "postponed"])
def test_a_group_is_resumed_while_its_first_job_is_locked(stage, limit, claim, lock, given):
    stage.select(limit, *[ENQUEUE] * 4, "pause_group('q', 'g')", given)
    other = stage.session()
    with other.transaction(force_rollback=True):
        run_step(other, lock)
        assert started(stage, claim) == []
        assert stage.select("resume_group('q', 'g')") is True
        early = started(stage, claim)
    stage.select(RECHECK)
    passes = limit in TENANTS.values() and claim == CLAIM and (given == "1" or "signal" in lock)
    assert (early, started(stage, claim)) == (([2, 3, 4], [1]) if passes else ([], [1, 2, 3, 4]))


@limits
def test_a_job_whose_children_have_ended_is_locked(stage, limit):
    parent = "enqueue('q', group_key => 'g', on_dead => 'run')"
    stage.select(limit, parent, "enqueue('q', parent_id => 1)", "cancel(2)", ENQUEUE, ENQUEUE)
    sender = stage.session()
    with sender.transaction():
        run_step(sender, "signal(1, 'approved')")
        early = started(stage)
    expected = ([], [1, 3, 4]) if limit in SEQUENCES.values() else ([3, 4], [1])
    assert (early, started(stage)) == expected


def test_a_locked_parked_job_stops_its_group(stage):
    stage.select(*[ENQUEUE] * 4, f"count(*) from {CLAIM}")
    other = stage.session()
    with other.transaction(force_rollback=True):
        run_step(other, "suspend(2)")
        assert stage.select(TENANTS["own"]) is True
        assert started(stage) == []
    assert stage.select(RECHECK, f"array(select job_id from {CLAIM} order by 1)") == [2, 3]


def test_a_candidate_changes_before_the_claim_locks_it(stage):
    stage.select(TENANTS["queue"], *[ENQUEUE] * 3, "enqueue('q')")
    consumer = stage.session()
    consumer.execute("set test.blocks = on")
    step = f"select array(select job_id from {CLAIM})"
    with blocked_call(stage.conn, consumer, step) as claim:
        stage.select("reprioritize(1, 5)")
    first = claim.end()
    assert (sorted(first), started(stage)) == ([2, 3, 4], [1])


@sequences
def test_the_backlog_behind_a_locked_job_hides_no_other_job(stage, limit):
    stage.select(limit, BACKLOG, "enqueue('q', group_key => 'h')", "enqueue('q')")
    claim = "array(select job_id from claim('q', 'w', 2))"
    sender = stage.session()
    with sender.transaction():
        run_step(sender, "signal(1, 'approved')")
        assert sorted(job for _ in range(3) for job in stage.select(claim)) == [5501, 5502]
        stage.select(RECHECK)
    assert stage.select("job_id from pop('q')") == 1
    assert stage.select(RECHECK, "job_id from pop('q')") == 2


@tenants
def test_the_backlog_behind_a_locked_job_of_a_tenant_hides_no_other_job(stage, limit):
    stage.select(limit, BACKLOG, "enqueue('q', group_key => 'h')", "enqueue('q')")
    claim = "array(select job_id from claim('q', 'w'))"
    sender = stage.session()
    with sender.transaction():
        run_step(sender, "signal(1, 'approved')")
        assert sorted(job for _ in range(4) for job in stage.select(claim)) == [5501, 5502]
        stage.select(RECHECK)
    assert stage.select("job_id from pop('q')") == 1
    assert stage.select(RECHECK, "job_id from pop('q')") == 2


def test_the_backlog_behind_a_running_and_a_locked_job_hides_no_other_job(stage):
    stage.select(TENANTS["queue"], ENQUEUE, f"count(*) from {CLAIM}", BACKLOG, "enqueue('q')")
    claim = "array(select job_id from claim('q', 'w'))"
    sender = stage.session()
    with sender.transaction():
        run_step(sender, "signal(2, 'approved')")
        assert [job for _ in range(3) for job in stage.select(claim)] == [5502]
        assert stage.select("count(*) > 0 from jobs where state = 'waiting'") is True


def test_a_claim_does_not_wait_to_free_the_slots_of_locked_released_jobs(stage):
    """Their tenant appears full, so the claim tries to park its backlog."""
    stage.select(
        "alter_queue('q', group_limit => 2)",
        "count(enqueue('q', group_key => 'g')) from generate_series(1, 2)",
        "count(*) from claim('q', 'w', 2)",
        "count(*) from release_many('{1,2}', '{1,1}')",
        "enqueue('q', group_key => 'g')",
    )
    claim = "count(*) from claim('q', 'w', 2)"
    sessions = (stage.session(), lock_all("job where id < 3")), (stage.session(), claim)
    assert interleave(stage.conn, *sessions, commits=True, waits=False) == 0
    assert stage.select(claim) == 2


def test_the_backlog_behind_a_locked_released_job_hides_no_other_job(stage):
    stage.select(TENANTS["queue"], ENQUEUE, f"count(*) from {CLAIM}", "release(1, 1)")
    stage.select(BACKLOG, "enqueue('q')")
    claim = "array(select job_id from claim('q', 'w'))"
    sender = stage.session()
    with sender.transaction():
        run_step(sender, "signal(1, 'approved')")
        assert [job for _ in range(3) for job in stage.select(claim)] == [5502]
        assert stage.select("count(*) > 0 from job where run_at = 'infinity'") is True


@pytest.mark.parametrize("paused", [False, True])
def test_no_call_waits_for_the_first_parked_job_of_a_tenant(stage, paused):
    claim = f"array(select job_id from {CLAIM} order by 1)"
    assert stage.select(TENANTS["queue"], *[ENQUEUE] * 5, claim, claim) == []
    holder, consumer = stage.session(), stage.session()
    consumer.execute("set statement_timeout = '5s'")
    with holder.transaction():
        run_step(holder, lock_all("job where id = 4"))
        if paused:
            stage.select("pause_group('q', 'g')")
        assert run_step(consumer, "ack(1, 1)") == "acked"
        stage.select(ENQUEUE)
        assert run_step(consumer, claim) == []
    assert stage.select("resume_group('q', 'g')", RECHECK, claim) == [4]
