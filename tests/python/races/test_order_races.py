"""Deterministic races on groups, limits and dependencies, most of them inside one function call."""

import pytest

from harness.races.interleaving import CLOCK
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.schema.injection import (
    BLOCK,
    NO_SWEEP,
    blocked_call,
    inject,
    insert_at,
    redefine,
    replace_at,
    wrap,
)
from support.schema.watermarks import advance_watermark

ENQUEUE = "select job_id from pgq_sql.enqueue('q', group_key => 'g')"
ENQUEUE_UNGROUPED = "select job_id from pgq_sql.enqueue('q')"
CLAIM = "select job_id from pgq_sql.claim('q', 'w')"
PASSED = """
select exists (
  select from pgq_sql.mark m join pgq_sql.job j using (lane_id)
  where j.id = %s and m.head > j.run_at)
"""
"""Returns whether the watermark has passed a job."""
ACK = "select pgq_sql.ack(%s, 1)"


@pytest.fixture
def queue(conn):
    conn.execute("select pgq_sql.create_queue('q')")
    return conn


def running_and_parked(conn):
    """Returns a running job and a job parked behind it in the same group."""
    first, second = scalar(conn, ENQUEUE), scalar(conn, ENQUEUE)
    assert (scalar(conn, CLAIM), scalar(conn, CLAIM)) == (first, None)
    assert scalar(conn, "select state from pgq_sql.jobs where job_id = %s", second) == "waiting"
    return first, second


def test_job_unparked_during_a_claim_is_not_overtaken(queue, connect):
    """The claim read its clock before the unpark, so it does not see that job as due."""
    inject(queue, insert_at("grouped claim update", BLOCK))
    first, second = running_and_parked(queue)
    wait_until(lambda: scalar(queue, CLAIM) is None and scalar(queue, PASSED, first), 5)
    scalar(queue, ENQUEUE)
    # Maintenance could lock the first job until the claim ends, which would block the ack.
    inject(queue, redefine("_maintain_for_claim", "return true;"))
    with blocked_call(queue, connect(), CLAIM) as claim:
        assert scalar(queue, ACK, first) == "acked"
    assert claim.end() in (None, second)
    assert scalar(queue, CLAIM) in (None, second)


@pytest.mark.parametrize("locks", [True, False], ids=["unchanged", "without group locks"])
def test_older_job_commits_while_a_claim_is_open(queue, connect, locks):
    """The older job is now first in its group, but the open claim has taken the slot."""
    if not locks:
        inject(queue, redefine("_group_lock_key", "return ORIGINAL # pg_backend_pid();"))
    producer, claimer = connect(autocommit=False), connect(autocommit=False)
    older = scalar(producer, ENQUEUE)
    newer = scalar(queue, ENQUEUE)
    assert scalar(claimer, CLAIM) == newer
    producer.commit()
    assert scalar(queue, CLAIM) == (None if locks else older)


def test_job_resumed_after_a_claim_began_is_not_overtaken(queue, connect):
    """The claim evaluates a group with a clock value read under the group's lock."""
    inject(
        queue,
        wrap("_scan_by_run_time", before=BLOCK),
        redefine("_maintain_for_claim", "return true;"),
    )
    first, _ = scalar(queue, ENQUEUE), scalar(queue, ENQUEUE)
    scalar(queue, "select pgq_sql.suspend(%s)", first)
    with blocked_call(queue, connect(), CLAIM) as claim:
        assert scalar(queue, "select pgq_sql.resume(%s)", first) == "resumed"
    assert claim.end() == first


BLOCK_AFTER_SCAN = wrap("_scan_by_run_time", after=BLOCK)


@pytest.mark.parametrize("reads", [True, False], ids=["unchanged", "with a stale clock"])
def test_lease_starts_after_the_claim_has_its_locks(queue, connect, reads):
    """With an earlier start, the job would leave the rate_limit window too soon."""
    if not reads:
        inject(queue, replace_at("grouped claim clock", ""))
    inject(queue, BLOCK_AFTER_SCAN)
    queue.execute("select pgq_sql.alter_queue('q', rate_limit => 1)")
    scalar(queue, ENQUEUE)
    with blocked_call(queue, connect(), "select observed_at from pgq_sql.claim('q', 'w')") as claim:
        locked_at = scalar(queue, "select clock_timestamp()")
    assert (claim.end() > locked_at) is reads


def test_claim_skips_a_candidate_that_was_claimed_after_the_scan(queue, connect):
    inject(queue, BLOCK_AFTER_SCAN)
    first, second = scalar(queue, ENQUEUE_UNGROUPED), scalar(queue, ENQUEUE_UNGROUPED)
    scalar(queue, ENQUEUE)
    with blocked_call(queue, connect(), CLAIM) as claim:
        assert scalar(queue, CLAIM) == first
    assert claim.end() == second


def test_claim_skips_a_candidate_that_changed_its_group(queue, connect):
    """The claim evaluated the old group, and the new group may have no free slot."""
    keyed = "select outcome from pgq_sql.enqueue('q', group_key => %s, dedup_key => 'k'"
    first = scalar(queue, ENQUEUE)
    assert scalar(queue, CLAIM) == first
    scalar(queue, f"{keyed})", "other")
    inject(queue, insert_at("grouped claim update", BLOCK))
    with blocked_call(queue, connect(), CLAIM) as claim:
        assert scalar(queue, f"{keyed}, dedup_mode => 'replace')", "g") == "replaced"
    assert claim.end() is None
    assert scalar(queue, ACK, first) == "acked"
    assert scalar(queue, CLAIM) == 2


def test_reclaimed_job_counts_once_towards_max_running(queue, connect):
    """The claim counts the job as running, then claims it after a concurrent release."""
    inject(queue, BLOCK_AFTER_SCAN)
    queue.execute("select pgq_sql.alter_queue('q', max_running => 3, group_limit => 2)")
    first, _ = scalar(queue, ENQUEUE), scalar(queue, ENQUEUE)
    assert scalar(queue, CLAIM) == first
    both = "select count(*) from pgq_sql.claim('q', 'w', 2)"
    with blocked_call(queue, connect(), both) as claim:
        assert scalar(queue, "select pgq_sql.release(%s, 1)", first) == "released"
    assert claim.end() == 2
    third = scalar(queue, ENQUEUE_UNGROUPED)
    assert scalar(queue, CLAIM) == third


def test_sweep_keeps_a_lease_renewed_after_its_snapshot(queue, connect):
    """The sweep finds an expired lease past the head and must check it again under the lock."""
    queue.execute(CLOCK.read_bytes())
    inject(queue, wrap("_expired_leases_past_head", before=BLOCK))
    first, second = scalar(queue, ENQUEUE_UNGROUPED), scalar(queue, ENQUEUE_UNGROUPED)
    holder, sweeper = connect(autocommit=False), connect()
    holder.execute("select pgq_sql.suspend(%s)", [first])
    assert scalar(queue, CLAIM) == second
    sweeper.execute("set test.ahead = '2 hours'")
    recovered = "select count from pgq_sql.sweep() where task = 'recovered'"
    with blocked_call(queue, sweeper, recovered) as sweep:
        renewed = "select outcome from pgq_sql.heartbeat(%s, 1, '3 hours')"
        assert scalar(queue, renewed, second) == "extended"
    assert sweep.end() == 0


def test_sweep_keeps_a_lease_below_the_head_that_was_renewed_after_its_snapshot(queue, connect):
    queue.execute(CLOCK.read_bytes())
    first = scalar(queue, "select job_id from pgq_sql.enqueue('q', max_attempts => 1)")
    job = scalar(queue, ENQUEUE_UNGROUPED)
    assert (scalar(queue, CLAIM), scalar(queue, CLAIM)) == (first, job)
    # The scan calls this function for the first job, before it locks the second.
    inject(queue, wrap("_is_refunded", before=BLOCK))
    queue.execute("""
        insert into pgq_sql.mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
        select lane_id, max(run_at), max(id) + 1, min(run_at), min(id), now(), now(), false
        from pgq_sql.job group by lane_id""")
    sweeper = connect()
    sweeper.execute("set test.ahead = '2 hours'")
    recovered = "select count from pgq_sql.sweep() where task = 'recovered'"
    with blocked_call(queue, sweeper, recovered) as sweep:
        renewed = "select outcome from pgq_sql.heartbeat(%s, 1, '3 hours')"
        assert scalar(queue, renewed, job) == "extended"
    assert sweep.end() == 0


def test_watermark_does_not_pass_a_job_that_a_sweep_recovers(queue, connect):
    """The job's new run_at must be read after the sweep registers as a producer."""
    inject(queue, NO_SWEEP, wrap("_register_producer", before=BLOCK))
    job = scalar(queue, ENQUEUE_UNGROUPED)
    assert scalar(queue, "select job_id from pgq_sql.claim('q', 'w', 1, '1 ms')") == job
    sweeper, bucket = connect(autocommit=False), "select pgq_sql._time_bucket(pgq_sql._now())"
    recovered = "select count from pgq_sql.sweep() where task = 'recovered'"
    with blocked_call(queue, sweeper, recovered) as sweep:
        began = scalar(queue, bucket)
        wait_until(lambda: scalar(queue, bucket) != began)
    assert sweep.end() == 1
    advance_watermark(queue)
    sweeper.commit()
    assert scalar(queue, CLAIM) == job


def test_watermark_does_not_pass_a_late_job_that_a_sweep_requeues(queue, connect):
    """The job is late because a claim whose clock is ahead has moved the head."""
    queue.execute(CLOCK.read_bytes())
    inject(queue, NO_SWEEP, wrap("_register_producer", before=BLOCK))
    sweeper, bucket = connect(autocommit=False), "select pgq_sql._time_bucket(pgq_sql._now())"
    behind = connect()
    for conn in (queue, sweeper):
        conn.execute("set test.ahead = '2 hours'")
    advance_watermark(queue)
    job = scalar(behind, ENQUEUE_UNGROUPED)
    requeued = "select count from pgq_sql.sweep() where task = 'late'"
    with blocked_call(queue, sweeper, requeued) as sweep:
        began = scalar(queue, bucket)
        wait_until(lambda: scalar(queue, bucket) != began)
    assert sweep.end() == 1
    advance_watermark(queue)
    sweeper.commit()
    assert scalar(queue, CLAIM) == job


def test_dependency_finishes_between_validation_and_linking(queue, connect):
    inject(queue, wrap("_require_live_jobs", after=BLOCK))
    first = scalar(queue, ENQUEUE)
    depend = "select job_id from pgq_sql.enqueue('q', depends_on => array[%s::bigint])"
    assert scalar(queue, CLAIM) == first
    with blocked_call(queue, connect(), depend, first) as producer:
        assert scalar(queue, ACK, first) == "acked"
    job = producer.end()
    assert scalar(queue, CLAIM) == job


@pytest.mark.parametrize(
    ("step", "ending"),
    [
        ("select pgq_sql.suspend(%s)", "rollback"),
        ("select pgq_sql.reprioritize(%s, 5)", "commit"),
        ("select job_id from pgq_sql.enqueue('other', depends_on => array[%s::bigint])", "commit"),
        ("select job_id from pgq_sql.enqueue('other', parent_id => %s)", "commit"),
    ],
    ids=["suspend", "reprioritize", "depend", "add a child"],
)
def test_job_is_locked_when_its_group_slot_becomes_free(queue, connect, step, ending):
    """A later claim unparks the job without an explicit sweep."""
    queue.execute("select pgq_sql.create_queue('other')")
    first, second = running_and_parked(queue)
    other = connect(autocommit=False)
    other.execute(step.encode(), [second])
    other.execute("set constraints all immediate")
    assert scalar(queue, ACK, first) == "acked"
    other.execute(ending.encode())

    def found():
        child = scalar(queue, "select job_id from pgq_sql.claim('other', 'w')")
        if child is not None:
            scalar(queue, ACK, child)
        return scalar(queue, CLAIM) == second

    wait_until(found, 5)


def test_no_job_is_parked_behind_a_parent_that_gave_up_its_slot(queue, connect):
    """The claim saw the parent as the slot holder before the ack parked it behind its child."""
    inject(queue, insert_at("flag slot holders", BLOCK))
    parent = scalar(queue, ENQUEUE)
    assert scalar(queue, CLAIM) == parent
    add = "select job_id from pgq_sql.enqueue('q', group_key => 'g', parent_id => %s)"
    child = scalar(queue, add, parent)
    with blocked_call(queue, connect(), CLAIM) as claim:
        assert scalar(queue, ACK, parent) == "acked"
    assert child in (claim.end(), scalar(queue, CLAIM))


def test_requeued_late_job_holds_no_group_slot(queue, connect):
    """After the late job expires, a lock on its row must not delay the next job."""
    queue.execute(CLOCK.read_bytes())
    later, holder, last = connect(), connect(autocommit=False), connect()
    later.execute("set test.ahead = '2 hours'")
    last.execute("set test.ahead = '4 hours'")
    scalar(queue, ENQUEUE_UNGROUPED)
    long = "select job_id from pgq_sql.claim('q', 'w', 1, '9 hours')"
    assert scalar(queue, long) is not None
    assert scalar(later, CLAIM) is None
    expiring = ENQUEUE.replace("'g'", "'g', expires_in => '3 hours'")
    late = scalar(queue, expiring)
    assert scalar(later, "select count from pgq_sql.sweep() where task = 'late'") == 1
    next_one = scalar(later, ENQUEUE)
    holder.execute("select from pgq_sql.job where id = %s for update", [late])
    assert scalar(last, CLAIM) == next_one


def test_concurrent_sweeps_retry_a_deferred_unpark_once(queue, connect):
    """The second sweep skips the passed_over row that the first has locked."""
    first, second = running_and_parked(queue)
    holder, sweeper, other = connect(autocommit=False), connect(autocommit=False), connect()
    holder.execute("select pgq_sql.suspend(%s)", [second])
    assert scalar(queue, ACK, first) == "acked"
    holder.rollback()
    stranded = "select count from pgq_sql.sweep() where task = 'stranded'"
    assert scalar(sweeper, stranded) == 1
    other.execute("set statement_timeout = '5s'")
    assert scalar(other, stranded) == 0
    sweeper.commit()
    assert scalar(queue, CLAIM) == second
