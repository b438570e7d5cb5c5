"""Producers, claims and whoever ends a job meet in one group: one at a time, and nobody stranded.

All jobs are of the group g, but for what a test says.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from harness.races.interleaving import CLOCK, Race, Stage, late, meet, say, staged
from support.servers import wait_for_lock, wait_until
from support.sql import Call

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.servers import Server

ENQUEUE = "job_id from enqueue('q', group_key => 'g')"
CLAIM = "job_id from claim('q', 'w')"
NEXT = "job_id from claim('q', 'w', 9)"
"""Comes up short, and so lets those wait that are behind."""
ACK = "ack(1, 1)"
RETRY = "retry(1, 1)"
BURY = "dead_letter(1, 1)"
CANCEL = "cancel(1)"
SUSPEND = "suspend(2)"

RUNNING = (1, "running", 1, 1)
SECOND_RUNS = (2, "running", 1, 1)
SECOND_WAITS = (2, "waiting", 0, 0)
THIRD_WAITS = (3, "waiting", 0, 0)

two = [ENQUEUE, ENQUEUE]
busy = [ENQUEUE, CLAIM]
behind = [*two, CLAIM]
"""The second is due, and claims pass it."""
parked = [*behind, CLAIM]
"""The second was put out of the way by a claim."""


@pytest.fixture(scope="module")
def opened(server: Server, template: str) -> Iterator[Stage]:
    with staged(server, template) as stage:
        yield stage


@pytest.fixture
def stage(opened: Stage) -> Stage:
    return opened.fresh("create_queue('q', retry_delay => '0')")


@pytest.mark.parametrize("end", [ACK, BURY, CANCEL])
@pytest.mark.parametrize("given", [busy, parked])
@pytest.mark.parametrize("commits", [True, False])
def test_a_producer_meets_the_end_of_the_head(
    stage: Stage, given: list[str], end: str, commits: bool
) -> None:
    """Neither waits for the other, and then the next one has its turn."""
    answer = {ACK: "acked", BURY: "dead", CANCEL: "cancelled"}[end]
    left = [(1, "dead", 1, 1)] if end == BURY else []
    following = 2 if given == parked or commits else None
    new = 3 if given == parked else 2
    second = [SECOND_RUNS] if following else []
    third = [THIRD_WAITS] if given == parked and commits else []
    after = {NEXT: following}
    ends = [*left, *second, *third]
    stage.race(Race(given, ENQUEUE, end, answer, ends, commits=commits, then=after))

    # The other order.
    stage.fresh("create_queue('q', retry_delay => '0')")
    if commits:
        ends = [*left, SECOND_RUNS, *([THIRD_WAITS] if given == parked else [])]
        after = {NEXT: 2}
    else:
        waiting = (new, "waiting", 0, 0)
        ends = [RUNNING, *([SECOND_WAITS] if given == parked else []), waiting]
        after = {NEXT: None}
    stage.race(Race(given, end, ENQUEUE, new, ends, commits=commits, then=after))


@pytest.mark.parametrize("commits", [True, False])
def test_two_producers_in_an_idle_group(stage: Stage, commits: bool) -> None:
    """What is committed runs, whoever else is open; who commits later waits for its turn."""
    first, second = stage.session(), stage.session()
    with first.transaction(force_rollback=not commits):
        assert say(first, ENQUEUE) == 1
        assert say(second, ENQUEUE) == 2
        assert stage.say(CLAIM) == 2
    assert stage.say(CLAIM) is None
    assert stage.places() == ([(1, "waiting", 0, 0)] if commits else []) + [SECOND_RUNS]
    assert stage.say("ack(2, 1)", CLAIM) == (1 if commits else None)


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
def test_claims_of_one_group(stage: Stage, race: Race) -> None:
    stage.race(race)


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("end", [ACK, BURY, CANCEL])
def test_whoever_ends_the_head_sees_who_has_just_been_put_behind_it(
    stage: Stage, end: str, commits: bool
) -> None:
    """The claim has locked the head before it let the second wait for it."""
    answer = {ACK: "acked", BURY: "dead", CANCEL: "cancelled"}[end]
    left = [(1, "dead", 1, 1)] if end == BURY else []
    race = Race(
        behind, CLAIM, end, answer, [*left, SECOND_RUNS], commits=commits, waits=True,
        then={NEXT: 2},
    )  # fmt: skip
    stage.race(race)


STRANDED = "count from sweep() where task = 'stranded'"


@pytest.mark.parametrize(
    "race",
    [
        Race(parked, SUSPEND, ACK, "acked", [(2, "suspended", 0, 0)], then={STRANDED: 0}),
        # Whom nobody could let go is found by the next sweep.
        Race(parked, SUSPEND, ACK, "acked", [SECOND_RUNS], commits=False,
            then={STRANDED: 1, CLAIM: 2}),
        Race(parked, "cancel(2)", ACK, "acked", [], then={STRANDED: 0}),
        Race(parked, ACK, "cancel(2)", "cancelled", [], waits=True, then={STRANDED: 0}),
        Race(parked, ACK, SUSPEND, "suspended", [(2, "suspended", 0, 0)], waits=True,
            then={NEXT: None, STRANDED: 0}),
    ],
    ids=str,
)  # fmt: skip
def test_the_head_ends_while_somebody_holds_the_next_one(stage: Stage, race: Race) -> None:
    stage.race(race)


@pytest.mark.parametrize("commits", [True, False])
def test_a_third_follows_if_the_second_is_taken_away(stage: Stage, commits: bool) -> None:
    stage.say(*parked, ENQUEUE, CLAIM)
    first, second = stage.session(), stage.session()
    heard = meet(stage.conn, (first, "cancel(2)"), (second, ACK), commits=commits, waits=False)
    assert heard == "acked"
    assert stage.say(CLAIM) == (3 if commits else 2)
    assert stage.say(CLAIM) is None
    assert stage.say("ack(2, 1)", CLAIM) == (None if commits else 3)


RECOVER = late("count from sweep() where task = 'recovered'")
FETCH = late("count from sweep() where task = 'late'")


@pytest.mark.parametrize(
    "race",
    [
        Race(parked, ACK, RECOVER, 0, [SECOND_RUNS], then={FETCH: 1, late(NEXT): 2}),
        Race(parked, ACK, RECOVER, 0, [(1, "running", 2, 2), SECOND_WAITS], commits=False,
            then={FETCH: 0, late(NEXT): 1}),
        Race(parked, RECOVER, ACK, "lost", [(1, "running", 2, 2), SECOND_WAITS], waits=True,
            then={FETCH: 0, late(NEXT): 1}),
        Race(parked, RECOVER, ACK, "acked", [SECOND_RUNS], commits=False, waits=True,
            then={FETCH: 0, late(NEXT): 2}),
    ],
    ids=str,
)  # fmt: skip
def test_a_sweep_meets_the_ack_of_the_head(stage: Stage, race: Race) -> None:
    """A lease that ran out keeps its group's place."""
    stage.race(race)


@pytest.mark.parametrize("commits", [True, False])
def test_a_run_ends_before_a_job_that_somebody_holds(stage: Stage, commits: bool) -> None:
    run = "count(*) from claim_group('q', 'w', 9)"
    second = (2, "suspended", 0, 0) if commits else SECOND_WAITS
    ends = [RUNNING, second, THIRD_WAITS]
    stage.race(Race([ENQUEUE, *two], SUSPEND, run, 1, ends, commits=commits, then={run: 0}))


@pytest.mark.parametrize("commits", [True, False])
def test_claims_of_a_group_with_two_places(stage: Stage, commits: bool) -> None:
    """The places are not given twice, also if the limit is looked at by two at once."""
    stage.say("alter_queue('q', group_limit => 2)", *two, ENQUEUE)
    first, second = stage.session(), stage.session()
    assert meet(stage.conn, (first, CLAIM), (second, CLAIM), commits=commits, waits=False) is None
    assert [stage.say(CLAIM) for _ in range(3)] == ([2, None, None] if commits else [1, 2, None])
    assert stage.say("ack(1, 1)", CLAIM) == 3


UNBLOCK = "unblock_group('q', 'g')"
REDRIVE = "job_id from redrive('{1}')"
DISCARD = "discard_dead('{1}')"


@pytest.mark.parametrize(
    ("one", "other", "commits", "hears", "runs"),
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
def test_two_that_let_a_blocked_group_go_on(
    stage: Stage, one: str, other: str, commits: bool, hears: object, runs: int
) -> None:
    stage.say("alter_queue('q', dead_group => 'block')", *two, CLAIM, BURY)
    assert stage.say(CLAIM) is None
    first, second = stage.session(), stage.session()
    heard = meet(stage.conn, (first, one), (second, other), commits=commits, waits=True)
    assert heard == hears
    assert stage.say(CLAIM) == runs
    assert stage.say(CLAIM) is None


def test_a_claim_lets_somebody_wait_for_a_dead_job_that_is_just_let_go(stage: Stage) -> None:
    stage.say("alter_queue('q', dead_group => 'block')", *two, CLAIM, BURY)
    claimer, other = stage.session(), stage.session()
    with claimer.transaction():
        assert say(claimer, CLAIM) is None
        unblock = Call(other, f"select {UNBLOCK}")
        wait_for_lock(stage.conn, other.info.backend_pid)
    assert unblock.end() == 1
    assert stage.say(CLAIM) == 2


def test_batches_that_end_heads_of_the_same_groups_in_opposite_orders(stage: Stage) -> None:
    """Each batch waits for the other's rows at most once, in one order: no deadlock."""
    stage.say(*(f"enqueue('q', group_key => '{key}')" for key in "abcdabcd"))
    all_next = "string_agg(job_id::text, ' ' order by job_id) from claim('q', 'w', 9)"
    assert stage.say(all_next) == "1 2 3 4"
    assert stage.say(CLAIM) is None
    holder, first, second = stage.session(), stage.session(), stage.session()
    with holder.transaction():
        holder.execute("select from job where id = 2 for update")
        one = Call(first, "select string_agg(outcome, ' ') from ack_many('{4,2,1}', '{1,1,1}')")
        wait_for_lock(stage.conn, first.info.backend_pid)
        other = Call(second, "select string_agg(outcome, ' ') from ack_many('{1,3,4}', '{1,1,1}')")
        wait_for_lock(stage.conn, second.info.backend_pid)
    assert one.end() == "acked acked acked"
    assert other.end() == "gone acked gone"
    assert stage.say(all_next) == "5 6 7 8"


@pytest.mark.parametrize("run", [CLAIM, "job_id from claim_group('q', 'w', 1)"])
def test_a_job_that_somebody_holds_does_not_stop_claims(stage: Stage, run: str) -> None:
    """Not even if it is the first of as many as are asked for."""
    stage.say(*(f"enqueue('q', group_key => '{key}')" for key in "abc"), "enqueue('q')")
    with stage.session().transaction() as held:
        held.connection.execute("select suspend(1), suspend(2)")
        assert stage.say(run) == 3
        assert stage.say(run) == 4
        assert stage.say(run) is None


@pytest.mark.parametrize("run", [CLAIM, "job_id from claim_group('q', 'w', 1)"])
def test_nor_does_one_without_a_group(stage: Stage, run: str) -> None:
    stage.say("enqueue('q')", "enqueue('q')", ENQUEUE)
    with stage.session().transaction() as held:
        held.connection.execute("select suspend(1)")
        assert [stage.say(run) for _ in range(3)] == [2, 3, None]


def test_a_claim_from_a_queue_with_a_limit_waits_for_nobody(stage: Stage) -> None:
    """Who is just ending a job counts until then, also if its lease ran out."""
    given = ["alter_queue('q', max_running => 1)", "enqueue('q')", "enqueue('q')", CLAIM]
    then = {late(CLAIM): 2}
    stage.race(Race(given, ACK, late(CLAIM), None, [(2, "running", 1, 1)], then=then))


@pytest.mark.parametrize("commits", [True, False])
def test_two_claims_from_a_queue_with_a_limit(stage: Stage, commits: bool) -> None:
    """The place that the first may get is not given away."""
    given = ["alter_queue('q', max_running => 1)", "enqueue('q')", "enqueue('q')"]
    then = {CLAIM: None if commits else 1}
    ends = [RUNNING, (2, "ready", 0, 0)]
    stage.race(Race(given, CLAIM, CLAIM, None, ends, commits=commits, then=then))


@pytest.mark.parametrize(
    ("given", "runs"),
    [
        (behind, None),
        ([*behind, "reprioritize(2, 5)"], None),
        ([*two, "count(*) from claim_group('q', 'w', 9)", "release(1, 1)", "release(2, 1)"], 1),
    ],
    ids=["new", "moved", "given back"],
)
def test_a_claim_does_not_wait_for_whom_it_would_put_aside(
    stage: Stage, given: list[str], runs: int | None
) -> None:
    stage.say(*given)
    with stage.session().transaction() as held:
        say(held.connection, SUSPEND)
        assert stage.say(NEXT) == runs
    assert stage.say("state from jobs where job_id = 2") == "suspended"


def test_a_claim_does_not_wait_for_who_unblocks_the_group(stage: Stage) -> None:
    stage.say("alter_queue('q', dead_group => 'block')", *two, CLAIM, BURY)
    with stage.session().transaction() as held:
        say(held.connection, UNBLOCK)
        assert stage.say(NEXT) is None
    assert stage.say(CLAIM) == 2


def test_a_long_line_behind_a_job_that_somebody_ends_hides_nobody(stage: Stage) -> None:
    """It is put aside though its end cannot be awaited, and goes on within a second or so."""
    keys = "group_keys => array_fill('g'::text, '{8000}')"
    line = f"count(*) from enqueue_many('q', array_fill('1'::jsonb, '{{8000}}'), {keys})"
    stage.say(line, "enqueue('q')", CLAIM)
    ending = stage.session()
    with ending.transaction():
        assert say(ending, ACK) == "acked"
        assert stage.say(CLAIM) == 8001
    stage.say("sweep()")
    assert stage.say(CLAIM) == 2


def test_many_groups_whose_jobs_somebody_ends_hide_nobody(stage: Stage) -> None:
    """Nor do they hide the long line of another group, which hides others."""

    def enqueue(count: int, keys: str) -> str:
        payloads = f"array_fill('1'::jsonb, '{{{count}}}')"
        return f"count(*) from enqueue_many('q', {payloads}, group_keys => {keys}::text[])"

    stage.say(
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
        them = "array(select generate_series(1, 300)), array_fill(1::bigint, '{300}')"
        assert say(ending, f"count(*) from ack_many({them}) where outcome = 'acked'") == 300
        wait_until(lambda: stage.say(CLAIM) == 7202, 5)


def test_thousands_that_run_hide_nobody(stage: Stage) -> None:
    """A producer that stays open keeps them in front of claims."""
    producer = stage.session()
    with producer.transaction():
        assert say(producer, "job_id from enqueue('q')") == 1
        free = "count(*) from enqueue_many('q', array_fill('1'::jsonb, '{5100}'))"
        stage.say(ENQUEUE, free, "count(*) from claim('q', 'w', 5100)")
        assert stage.say(CLAIM) == 5102


def test_an_old_snapshot_claims_nothing(stage: Stage) -> None:
    """It does not show who has a place by now; producers may use any."""
    old = stage.session(isolation="repeatable read")
    assert say(old, ENQUEUE) == 1
    assert say(old, CLAIM) == "25001"
    assert stage.say(CLAIM) == 1


# As the test clock, but who has set test.pause waits there once it has read the clock.
PAUSING = """
create or replace function pgq_sql._now() returns timestamptz language plpgsql volatile as $$
declare
  clock constant timestamptz := clock_timestamp();
  stack text;
begin
  get diagnostics stack = pg_context;
  if stack ~ current_setting('test.pause', true) then
    perform pg_advisory_xact_lock(1);
  end if;
  return clock;
end
$$
"""


def test_a_claim_judges_a_group_by_a_clock_that_was_read_under_its_lock(stage: Stage) -> None:
    """The first is resumed after the claim began: the second does not overtake it for that."""
    stage.say(*two, "suspend(1)")
    holder, claimer, other = stage.session(), stage.session(), stage.session()
    other.execute("set statement_timeout = '5s'")
    stage.conn.execute(PAUSING)
    try:
        with holder.transaction():
            holder.execute("select pg_advisory_xact_lock(1)")
            claimer.execute("set test.pause = '_claim_grouped[^\\n]*initialization'")
            claim = Call(claimer, f"select {CLAIM}")
            wait_for_lock(stage.conn, claimer.info.backend_pid)
            assert say(other, "resume(1)") == "resumed"
    finally:
        stage.conn.execute(CLOCK.read_bytes())
    assert claim.end() == 1
