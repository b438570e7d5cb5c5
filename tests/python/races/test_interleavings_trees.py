"""Whoever adds to a tree, ends a part of it or depends on it meets the others: nobody is forgotten.

In a family, job 1 is the parent; 2 and 3 are its children.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from harness.races.interleaving import Place, Race, Stage, late, meet, say, staged
from support.servers import wait_for_lock
from support.sql import Call

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.servers import Server

ENQUEUE = "job_id from enqueue('q')"
ADD = "job_id from enqueue('q', parent_id => 1)"
DEPEND = "job_id from enqueue('q', depends_on => '{1}')"
CLAIM = "job_id from claim('q', 'w')"
NEXT = "job_id from claim('q', 'w', 9)"
RESULTS = "string_agg(concat_ws(' ', child_id, outcome, result), ', ') from child_results(1)"
STRANDED = "count from sweep() where task = 'stranded'"

PARENT_WAITS = (1, "waiting", 0, 0)
PARENT_RUNS = (1, "running", 1, 1)
NONE: list[Place] = []

parent = [ENQUEUE, CLAIM]
family = [ENQUEUE, ADD, ADD]
at_work = [*family, CLAIM, CLAIM]
"""Both children run."""


@pytest.fixture(scope="module")
def opened(server: Server, template: str) -> Iterator[Stage]:
    with staged(server, template) as stage:
        yield stage


@pytest.fixture
def stage(opened: Stage) -> Iterator[Stage]:
    yield opened.fresh("create_queue('q', retry_delay => '0')")
    # Whatever is left belongs to a job that is live or dead.
    opened.say("sweep()")
    assert (
        opened.say("count(*) from link l where l.job_id not in (select job_id from all_jobs)") == 0
    )


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize(("one", "other"), [(2, 3), (3, 2)])
def test_the_last_two_children_end_at_once(
    stage: Stage, one: int, other: int, commits: bool
) -> None:
    """Their parent runs once, and knows both."""
    first, second = f"ack({one}, 1, '1')", f"ack({other}, 1, '2')"
    stage.say(*at_work)
    heard = meet(
        stage.conn, (stage.session(), first), (stage.session(), second), commits=commits,
        waits=False,
    )  # fmt: skip
    assert heard == "acked"
    if not commits:
        assert stage.say(CLAIM) is None
        assert stage.say(first) == "acked"
    assert stage.say(CLAIM) == 1
    assert stage.say(CLAIM) is None
    said = {one: 1, other: 2}
    assert stage.say(RESULTS) == f"2 acked {said[2]}, 3 acked {said[3]}"
    assert stage.say("ack(1, 1)") == "acked"
    assert stage.places() == NONE


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize(("one", "other"), [(2, 3), (3, 2)])
def test_a_claim_looks_at_a_parent_whose_last_child_is_just_ending(
    stage: Stage, one: int, other: int, commits: bool
) -> None:
    """It neither waits for that, nor lets the parent rely on a child that will be gone."""
    stage.say(*at_work)
    first, claimer = stage.session(), stage.session()
    with first.transaction(force_rollback=not commits):
        assert say(first, f"ack({one}, 1)") == "acked"
        assert stage.say(f"ack({other}, 1)") == "acked"
        claimer.execute("set statement_timeout = '5s'")
        assert say(claimer, CLAIM) is None
    assert stage.say(CLAIM) == (1 if commits else None)


@pytest.mark.parametrize(
    "race",
    [
        Race(parent, ADD, "ack(1, 1)", "acked", [(1, "waiting", 0, 1), (2, "running", 1, 1)],
            waits=True, then={CLAIM: 2}),
        Race(parent, ADD, "ack(1, 1)", "acked", NONE, commits=False, waits=True),
        Race(parent, "ack(1, 1)", ADD, "JQ003", NONE, waits=True),
        Race(parent, "ack(1, 1)", ADD, 2, [PARENT_RUNS, (2, "ready", 0, 0)], commits=False,
            waits=True),
        # Its heartbeats go on meanwhile.
        Race(parent, ADD, "outcome from heartbeat(1, 1)", "extended",
            [PARENT_RUNS, (2, "ready", 0, 0)]),
        Race(parent, ADD, "dead_letter(1, 1)", "dead", [(1, "dead", 1, 1), (2, "dead", 0, 0)],
            waits=True),
        Race(parent, "dead_letter(1, 1)", ADD, "JQ003", [(1, "dead", 1, 1)], waits=True),
        Race(parent, ADD, "retry(1, 1)", "retried",
            [(1, "waiting", 1, 1), (2, "running", 1, 1)], waits=True, then={CLAIM: 2}),
        Race(parent, ADD, "cancel(1)", "has children", [PARENT_RUNS, (2, "ready", 0, 0)],
            waits=True),
        Race(parent, ADD, "cancel_tree(1)", 2, NONE, waits=True),
        Race(parent, "cancel(1)", ADD, "JQ003", NONE, waits=True),
        Race(parent, ADD, ADD, 3, [PARENT_RUNS, (2, "ready", 0, 0), (3, "ready", 0, 0)]),
        # Of a parent that does not run yet.
        Race([ENQUEUE], ADD, CLAIM, None, [PARENT_WAITS, (2, "running", 1, 1)],
            then={CLAIM: 2}),
        Race([ENQUEUE], CLAIM, ADD, 2, [PARENT_RUNS, (2, "ready", 0, 0)], waits=True),
    ],
    ids=str,
)  # fmt: skip
def test_a_child_comes_while_its_parent_ends(stage: Stage, race: Race) -> None:
    stage.race(race)


@pytest.mark.parametrize(
    "race",
    [
        Race(family, "cancel_tree(3)", CLAIM, None, NONE, then={CLAIM: None}),
        Race(family, "cancel_tree(3)", CLAIM, None,
            [PARENT_WAITS, (2, "running", 1, 1), (3, "ready", 0, 0)], commits=False,
            then={CLAIM: 2}),
        Race(family, CLAIM, "cancel_tree(1)", 3, NONE, waits=True, then={"ack(2, 1)": "gone"}),
        Race(at_work, "ack(2, 1)", "cancel_tree(1)", 2, NONE, waits=True),
        Race(at_work, "cancel_tree(1)", "ack(2, 1)", "gone", NONE, waits=True),
        Race(at_work, "cancel_tree(1)", "ack(2, 1)", "acked",
            [PARENT_WAITS, (3, "running", 1, 1)], commits=False, waits=True, then={CLAIM: None}),
        Race(at_work, "cancel_tree(2)", "cancel_tree(3)", 0, NONE, waits=True),
        Race(at_work, "cancel(2)", "ack(3, 1)", "acked", [PARENT_RUNS], then={CLAIM: 1}),
    ],
    ids=str,
)  # fmt: skip
def test_a_tree_is_cancelled(stage: Stage, race: Race) -> None:
    stage.race(race)


REDRIVE = "string_agg(job_id::text, ' ') from redrive('{%s}')"
QUEUE = "count(*) from redrive(queue => 'q')"
dead = [*parent, ADD, ADD, "dead_letter(1, 1)"]
"""A parent has died before its children ran."""


@pytest.mark.parametrize(
    ("one", "other", "commits", "hears", "waits"),
    [
        (REDRIVE % 1, REDRIVE % 1, True, "JQ003", True),
        (REDRIVE % 1, REDRIVE % 1, False, "1 2 3", True),
        (REDRIVE % 1, REDRIVE % 3, True, "JQ003", True),
        (REDRIVE % 3, REDRIVE % 2, True, "JQ003", True),
        (REDRIVE % 3, REDRIVE % 2, False, "2 1 3", True),
        # Of a whole queue they leave to each other what the other has begun.
        (QUEUE, QUEUE, True, 0, False),
        (REDRIVE % 2, QUEUE, True, 0, False),
        (QUEUE, REDRIVE % 2, True, "JQ003", True),
    ],
)
def test_two_bring_back_one_tree(
    stage: Stage, one: str, other: str, commits: bool, hears: object, waits: bool
) -> None:
    """It comes back once, and whole."""
    stage.say(*dead)
    sessions = (stage.session(), one), (stage.session(), other)
    assert meet(stage.conn, *sessions, commits=commits, waits=waits) == hears
    assert stage.places() == [(1, "waiting", 0, 1), (2, "ready", 0, 0), (3, "ready", 0, 0)]
    assert stage.say(CLAIM, CLAIM, "ack(2, 1)", "ack(3, 1)", CLAIM) == 1
    assert stage.say(RESULTS) == "2 acked, 3 acked"


LATE_CLAIM = late(CLAIM)
RECOVER = late("count from sweep() where task = 'recovered'")
EXHAUST = late("count from sweep() where task = 'exhausted'")
FETCH = late("count from sweep() where task = 'late'")
only_child = [ENQUEUE, ADD, CLAIM]
last_try = ["alter_queue('q', max_attempts => 1)", *only_child]
child_at_work = [*parent, ADD, CLAIM]
"""Beside its parent."""


@pytest.mark.parametrize(
    "race",
    [
        # What comes back now lies behind for the clock of the sweeps, which therefore fetch it.
        Race(only_child, "ack(2, 1)", RECOVER, 0, [PARENT_RUNS], then={FETCH: 1, LATE_CLAIM: 1}),
        Race(only_child, "ack(2, 1)", RECOVER, 0, [PARENT_WAITS, (2, "running", 2, 2)],
            commits=False, then={RECOVER: 1, LATE_CLAIM: 2}),
        Race(only_child, RECOVER, "ack(2, 1)", "lost", [PARENT_WAITS, (2, "running", 2, 2)],
            waits=True, then={LATE_CLAIM: 2}),
        Race(last_try, EXHAUST, "ack(2, 1)", "gone", [PARENT_RUNS, (2, "dead", 1, 1)],
            waits=True, then={LATE_CLAIM: 1}),
        Race(last_try, EXHAUST, "ack(2, 1)", "acked", [PARENT_RUNS],
            commits=False, waits=True, then={LATE_CLAIM: 1}),
        # A parent dies while a child of it is just ending.
        Race(child_at_work, "ack(2, 1)", "dead_letter(1, 1)", "dead", [(1, "dead", 1, 1)],
            then={STRANDED: 0}),
        Race(child_at_work, "ack(2, 1)", "dead_letter(1, 1)", "dead",
            [(1, "dead", 1, 1), (2, "dead", 1, 1)], commits=False, then={STRANDED: 1}),
        Race(child_at_work, "dead_letter(1, 1)", "ack(2, 1)", "gone",
            [(1, "dead", 1, 1), (2, "dead", 1, 1)], waits=True),
    ],
    ids=str,
)  # fmt: skip
def test_a_sweep_meets_an_ack(stage: Stage, race: Race) -> None:
    stage.race(race)


@pytest.mark.parametrize(
    ("given", "end", "hears", "commits", "then"),
    [
        (parent, "ack(1, 1)", "acked", True, 2),
        (parent, "ack(1, 1)", "acked", False, None),
        (parent, "dead_letter(1, 1)", "dead", True, None),
        (parent, "cancel(1)", "cancelled", True, None),
        (parent, "cancel(1)", "cancelled", False, None),
        ([ENQUEUE], "cancel(1)", "cancelled", True, None),
        ([ENQUEUE], "cancel(1)", "cancelled", False, None),
        ([ENQUEUE], "purge_queue('q')", 1, True, None),
    ],
)
def test_a_job_ends_that_a_new_one_is_to_wait_for(
    stage: Stage, given: list[str], end: str, hears: object, commits: bool, then: object
) -> None:
    """It is not held up by whoever has named it and is open."""
    dead: list[Place] = [(1, "dead", 1, 1)] if hears == "dead" else []
    left: list[Place] = [(2, "running", 1, 1)] if then else []
    race = Race(given, DEPEND, end, hears, [*dead, *left], commits=commits, then={CLAIM: then})
    stage.race(race)


@pytest.mark.parametrize(
    ("end", "commits", "hears", "ends"),
    [
        ("ack(1, 1)", True, "JQ003", NONE),
        ("ack(1, 1)", False, 2, [PARENT_RUNS, (2, "waiting", 0, 0)]),
        ("cancel(1)", True, "JQ003", NONE),
        ("cancel(1)", False, 2, [PARENT_RUNS, (2, "waiting", 0, 0)]),
        ("dead_letter(1, 1)", True, "JQ003", [(1, "dead", 1, 1)]),
        # It does not end so: who depends on it waits for its next run.
        ("retry(1, 1)", True, 2, [(1, "running", 2, 2), (2, "waiting", 0, 0)]),
        ("release(1, 1)", True, 2, [(1, "running", 1, 2), (2, "waiting", 0, 0)]),
    ],
)
def test_a_new_job_is_to_wait_for_one_that_is_just_ending(
    stage: Stage, end: str, commits: bool, hears: object, ends: list[Place]
) -> None:
    after = {CLAIM: 1 if ends and ends[0][3] == 2 else None}
    stage.race(Race(parent, end, DEPEND, hears, ends, commits=commits, waits=True, then=after))


def test_batches_that_end_children_of_the_same_parents(stage: Stage) -> None:
    """They wait for nobody who holds the parents; claims let these go then, and each runs once."""
    stage.say(ENQUEUE, ENQUEUE)
    for parent_id in (1, 2, 2, 1):
        stage.say(f"enqueue('q', parent_id => {parent_id})")
    assert stage.say("count(*) from claim('q', 'w', 9)") == 4
    holder, first, second = stage.session(), stage.session(), stage.session()
    with holder.transaction():
        holder.execute("select from job where id in (1, 2) for update")
        for conn, ids in ((first, "{4,3}"), (second, "{6,5}")):
            many = f"string_agg(outcome, ' ') from ack_many('{ids}', '{{1,1}}')"
            assert say(conn, many) == "acked acked"
    next_ones = "string_agg(job_id::text, ' ' order by job_id) from claim('q', 'w', 9)"
    assert stage.say(late(next_ones)) == "1 2"
    assert stage.say(next_ones) is None


def test_an_ack_waits_for_nobody_who_replaces_what_depends_on_it(stage: Stage) -> None:
    """Nor is there a deadlock, whichever rows each of them has first."""
    stage.say(*parent, "enqueue('q', dedup_key => 'k', depends_on => '{1}')")
    producer = stage.session()
    with producer.transaction():
        replace = "outcome from enqueue('q', dedup_key => 'k', dedup_mode => 'replace')"
        assert say(producer, replace) == "replaced"
        assert stage.say("ack(1, 1)") == "acked"
    assert stage.say(CLAIM) == 2
    assert stage.say("ack(2, 1)") == "acked"


@pytest.mark.parametrize("commits", [True, False])
def test_the_cancel_of_a_tree_meets_an_ack_that_has_come_to_the_parent(
    stage: Stage, commits: bool
) -> None:
    """While it waits for one child, those who work on another can end it."""
    stage.say(*at_work)
    holder, acking, cancelling = stage.session(), stage.session(), stage.session()
    with holder.transaction(force_rollback=not commits):
        assert say(holder, "ack(3, 1)") == "acked"
        cancel = Call(cancelling, "select cancel_tree(1)")
        wait_for_lock(stage.conn, cancelling.info.backend_pid)
        assert say(acking, "ack(2, 1)") == "acked"
    assert cancel.end() == (1 if commits else 2)
    assert stage.places() == NONE


def test_a_claim_passes_a_parent_that_just_gets_another_child(stage: Stage) -> None:
    """Its others have ended: it would run now, and once more after the new one."""
    given = [*at_work, "ack(2, 1)", "ack(3, 1)"]
    ends = [PARENT_WAITS, (4, "running", 1, 1)]
    stage.race(Race(given, ADD, CLAIM, None, ends, then={CLAIM: 4, NEXT: None}))


@pytest.mark.parametrize(
    ("step", "answer", "left", "cancelled"), [("ack(3, 1)", "acked", 3, 5), (CLAIM, 4, 2, 6)]
)
def test_a_tree_that_is_being_cancelled_starts_no_more_work(
    stage: Stage, step: str, answer: object, left: int, cancelled: int
) -> None:
    stage.say(*at_work, ADD, ADD, ADD)
    holder, cancelling = stage.session(), stage.session()
    with holder.transaction():
        assert say(holder, step) == answer
        cancel = Call(cancelling, "select cancel_tree(1)")
        wait_for_lock(stage.conn, cancelling.info.backend_pid)
        # It lets go of its locks five times a second, and a claim may come just then.
        assert None in [stage.say(CLAIM) for _ in range(left)]
    assert cancel.end() == cancelled
    assert stage.places() == NONE


def test_the_cancel_of_a_tree_waits_as_long_as_its_caller_says(stage: Stage) -> None:
    stage.say(*at_work)
    holder, cancelling = stage.session(), stage.session()
    cancelling.execute("set lock_timeout = '300ms'")
    with holder.transaction():
        assert say(holder, "ack(3, 1)") == "acked"
        assert say(cancelling, "cancel_tree(1)") == "55P03"
        assert say(cancelling, "current_setting('lock_timeout')") == "300ms"
    assert say(cancelling, "cancel_tree(1)") == 2
    assert say(cancelling, "current_setting('lock_timeout')") == "300ms"


def test_two_that_cancel_what_the_other_holds(stage: Stage) -> None:
    """The server notices, as with any two who lock in different orders."""
    stage.say(ENQUEUE, ENQUEUE)
    one, other = stage.session(), stage.session()
    for conn, job_id in ((one, 1), (other, 2)):
        conn.execute("begin")
        assert say(conn, f"cancel({job_id})") == "cancelled"
    call = Call(one, "select cancel(2)")
    wait_for_lock(stage.conn, one.info.backend_pid)

    assert {say(other, "cancel(1)"), call.end()} == {"40P01", "cancelled"}
