"""Races of jobs that wait for others, each played by hand: test_order found them by chance."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from harness.races.interleaving import CLOCK
from support.injection import (
    BLOCK,
    NO_SWEEP,
    blocked_call,
    inject,
    insert_at,
    redefine,
    replace_at,
    wrap,
)
from support.servers import wait_until
from support.sql import scalar
from support.watermarks import move_the_mark

if TYPE_CHECKING:
    from support.fixtures import Connect
    from support.servers import Connection

ENQUEUE = "select job_id from pgq_sql.enqueue('q', group_key => 'g')"
FREE = "select job_id from pgq_sql.enqueue('q')"
CLAIM = "select job_id from pgq_sql.claim('q', 'w')"
PASSED = """
select exists (
  select from pgq_sql.mark m join pgq_sql.job j using (lane_id)
  where j.id = %s and m.head > j.run_at)
"""
"""Whether claims begin behind a job."""
ACK = "select pgq_sql.ack(%s, 1)"


@pytest.fixture
def queue(conn: Connection) -> Connection:
    conn.execute("select pgq_sql.create_queue('q')")
    return conn


def two_in_line(conn: Connection) -> tuple[object, object]:
    """One job of the group runs, another one waits for it."""
    first, second = scalar(conn, ENQUEUE), scalar(conn, ENQUEUE)
    assert (scalar(conn, CLAIM), scalar(conn, CLAIM)) == (first, None)
    assert scalar(conn, "select state from pgq_sql.jobs where job_id = %s", second) == "waiting"
    return first, second


def test_who_is_let_go_during_a_claim_is_not_overtaken(queue: Connection, connect: Connect) -> None:
    """The claim has read its clock before, so that it does not take him itself."""
    inject(queue, insert_at("grouped claim update", BLOCK))
    first, second = two_in_line(queue)
    wait_until(lambda: scalar(queue, CLAIM) is None and scalar(queue, PASSED, first), 5)
    scalar(queue, ENQUEUE)
    # Housekeeping may lock the first one until the claim ends.
    inject(queue, redefine("_maintain_queue", "return;"))
    with blocked_call(queue, connect(), CLAIM) as claim:
        assert scalar(queue, ACK, first) == "acked"
    assert claim.end() in (None, second)
    assert scalar(queue, CLAIM) in (None, second)


@pytest.mark.parametrize("locks", [True, False], ids=["as it is", "without the groups' locks"])
def test_an_older_job_comes_while_a_claim_is_open(
    queue: Connection, connect: Connect, locks: bool
) -> None:
    """It is first in the line now, but the place may be gone."""
    if not locks:
        inject(queue, redefine("_group_lock_key", "return ORIGINAL # pg_backend_pid();"))
    producer, claimer = connect(autocommit=False), connect(autocommit=False)
    older = scalar(producer, ENQUEUE)
    newer = scalar(queue, ENQUEUE)
    assert scalar(claimer, CLAIM) == newer
    producer.commit()
    assert scalar(queue, CLAIM) == (None if locks else older)


AFTER_ITS_LOOK = wrap("_scan_candidates", after=BLOCK)


@pytest.mark.parametrize("reads", [True, False], ids=["as it is", "without another look"])
def test_a_run_begins_when_its_claim_has_the_locks(
    queue: Connection, connect: Connect, reads: bool
) -> None:
    """Not when it was called: its start would count for rate_limit too short a time."""
    if not reads:
        inject(queue, replace_at("grouped claim clock", ""))
    inject(queue, AFTER_ITS_LOOK)
    queue.execute("select pgq_sql.alter_queue('q', rate_limit => 1)")
    scalar(queue, ENQUEUE)
    with blocked_call(queue, connect(), "select observed_at from pgq_sql.claim('q', 'w')") as claim:
        locked_at = scalar(queue, "select clock_timestamp()")
    assert (claim.end() > locked_at) is reads  # type: ignore[operator]


def test_a_job_that_another_claim_takes_first(queue: Connection, connect: Connect) -> None:
    """It was free when the claim looked for jobs, and is no longer when it takes them."""
    inject(queue, AFTER_ITS_LOOK)
    first, second = scalar(queue, FREE), scalar(queue, FREE)
    scalar(queue, ENQUEUE)
    with blocked_call(queue, connect(), CLAIM) as claim:
        assert scalar(queue, CLAIM) == first
    assert claim.end() == second


def test_a_job_that_changes_its_group_while_a_claim_judges_it(
    queue: Connection, connect: Connect
) -> None:
    """It is not taken for the group in which it was found: the new one may be busy."""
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


def test_a_job_that_begins_again_counts_once(queue: Connection, connect: Connect) -> None:
    """It is given back, and claimed by a claim that has it among those that run."""
    inject(queue, AFTER_ITS_LOOK)
    queue.execute("select pgq_sql.alter_queue('q', max_running => 3, group_limit => 2)")
    first, _ = scalar(queue, ENQUEUE), scalar(queue, ENQUEUE)
    assert scalar(queue, CLAIM) == first
    both = "select count(*) from pgq_sql.claim('q', 'w', 2)"
    with blocked_call(queue, connect(), both) as claim:
        assert scalar(queue, "select pgq_sql.release(%s, 1)", first) == "released"
    assert claim.end() == 2
    third = scalar(queue, FREE)
    assert scalar(queue, CLAIM) == third


def test_a_lease_that_is_renewed_while_a_sweep_looks(queue: Connection, connect: Connect) -> None:
    """The sweep has found it, above the mark, and does not take it from who has it."""
    queue.execute(CLOCK.read_bytes())
    inject(queue, wrap("_expired_leases_past_head", before=BLOCK))
    first, second = scalar(queue, FREE), scalar(queue, FREE)
    holder, sweeper = connect(autocommit=False), connect()
    holder.execute("select pgq_sql.suspend(%s)", [first])
    assert scalar(queue, CLAIM) == second
    sweeper.execute("set test.ahead = '2 hours'")
    recovered = "select count from pgq_sql.sweep() where task = 'recovered'"
    with blocked_call(queue, sweeper, recovered) as sweep:
        renewed = "select outcome from pgq_sql.heartbeat(%s, 1, '3 hours')"
        assert scalar(queue, renewed, second) == "extended"
    assert sweep.end() == 0


def test_marks_move_on_while_a_sweep_brings_a_job_back(queue: Connection, connect: Connect) -> None:
    """It comes back where the sweep has announced it, not where its clock was before."""
    inject(queue, NO_SWEEP, wrap("_register_producer", before=BLOCK))
    job = scalar(queue, FREE)
    assert scalar(queue, "select job_id from pgq_sql.claim('q', 'w', 1, '1 ms')") == job
    sweeper, slot = connect(autocommit=False), "select pgq_sql._time_bucket(pgq_sql._now())"
    recovered = "select count from pgq_sql.sweep() where task = 'recovered'"
    with blocked_call(queue, sweeper, recovered) as sweep:
        began = scalar(queue, slot)
        wait_until(lambda: scalar(queue, slot) != began)
    assert sweep.end() == 1
    move_the_mark(queue)
    sweeper.commit()
    assert scalar(queue, CLAIM) == job


def test_to_depend_on_a_job_that_ends_meanwhile(queue: Connection, connect: Connect) -> None:
    """It was seen alive, and is gone before it is linked."""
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
def test_whose_turn_comes_while_another_transaction_holds_it(
    queue: Connection, connect: Connect, step: str, ending: str
) -> None:
    """Claims find it later on, without sweep."""
    queue.execute("select pgq_sql.create_queue('other')")
    first, second = two_in_line(queue)
    other = connect(autocommit=False)
    other.execute(step.encode(), [second])
    other.execute("set constraints all immediate")
    assert scalar(queue, ACK, first) == "acked"
    other.execute(ending.encode())

    def found() -> bool:
        child = scalar(queue, "select job_id from pgq_sql.claim('other', 'w')")
        if child is not None:
            scalar(queue, ACK, child)
        return scalar(queue, CLAIM) == second

    wait_until(found, 5)


def test_a_holder_that_goes_on_to_wait_for_its_child_holds_no_place(
    queue: Connection, connect: Connect
) -> None:
    """A claim has seen that it has the group's place, and lets nobody wait for it all the same."""
    inject(queue, insert_at("flag slot holders", BLOCK))
    parent = scalar(queue, ENQUEUE)
    assert scalar(queue, CLAIM) == parent
    add = "select job_id from pgq_sql.enqueue('q', group_key => 'g', parent_id => %s)"
    child = scalar(queue, add, parent)
    with blocked_call(queue, connect(), CLAIM) as claim:
        assert scalar(queue, ACK, parent) == "acked"
    assert child in (claim.end(), scalar(queue, CLAIM))


def test_a_late_job_has_no_place_in_its_group(queue: Connection, connect: Connect) -> None:
    """A sweep fetches it. When it has expired, the next one does not wait for who holds it."""
    queue.execute(CLOCK.read_bytes())
    later, holder, last = connect(), connect(autocommit=False), connect()
    later.execute("set test.ahead = '2 hours'")
    last.execute("set test.ahead = '4 hours'")
    scalar(queue, FREE)
    long = "select job_id from pgq_sql.claim('q', 'w', 1, '9 hours')"
    assert scalar(queue, long) is not None
    assert scalar(later, CLAIM) is None
    expiring = ENQUEUE.replace("'g'", "'g', expires_in => '3 hours'")
    late = scalar(queue, expiring)
    assert scalar(later, "select count from pgq_sql.sweep() where task = 'late'") == 1
    next_one = scalar(later, ENQUEUE)
    holder.execute("select from pgq_sql.job where id = %s for update", [late])
    assert scalar(last, CLAIM) == next_one


def test_claims_share_out_what_was_passed_over(queue: Connection, connect: Connect) -> None:
    """Nobody waits for a sweep that is dealing with it."""
    first, second = two_in_line(queue)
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
