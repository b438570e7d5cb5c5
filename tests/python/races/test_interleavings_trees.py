"""Races between calls that extend, finish, cancel or depend on a job tree.

Job 1 is the parent. Jobs 2 and 3 are its children.
"""

import pytest

from harness.races.interleaving import Race, interleave, late, run_step
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call

ENQUEUE = "job_id from enqueue('q')"
TOLERANT = "job_id from enqueue('q', on_dead => 'run')"
CHILD = "job_id from enqueue('q', parent_id => 1)"
DEPEND = "job_id from enqueue('q', depends_on => '{1}')"
CLAIM = "job_id from claim('q', 'w')"
NEXT = "job_id from claim('q', 'w', 9)"
RESULTS = "string_agg(concat_ws(' ', child_id, outcome, result), ', ') from child_results(1)"
STRANDED = "count from sweep() where task = 'stranded'"

PARENT_WAITS = (1, "waiting", 0, 0)
PARENT_RUNS = (1, "running", 1, 1)
NONE = []

parent = [ENQUEUE, CLAIM]
tree = [TOLERANT, CHILD, CHILD]
children_running = [*tree, CLAIM, CLAIM]


@pytest.fixture
def stage(stage):
    """Also checks that the test leaves no link without a job."""
    yield stage
    orphans = "count(*) from link l where l.job_id not in (select job_id from all_jobs)"
    assert stage.select("sweep()", orphans) == 0


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize(("one", "other"), [(2, 3), (3, 2)])
def test_the_last_two_children_end_at_once(stage, one, other, commits):
    """The parent runs once and sees both results."""
    first, second = f"ack({one}, 1, '1')", f"ack({other}, 1, '2')"
    stage.select(*children_running)
    result = interleave(
        stage.conn, (stage.session(), first), (stage.session(), second), commits=commits,
        waits=False,
    )  # fmt: skip
    assert result == "acked"
    if not commits:
        assert stage.select(CLAIM) is None
        assert stage.select(first) == "acked"
    assert stage.select(CLAIM) == 1
    assert stage.select(CLAIM) is None
    results = {one: 1, other: 2}
    assert stage.select(RESULTS) == f"2 acked {results[2]}, 3 acked {results[3]}"
    assert stage.select("ack(1, 1)") == "acked"
    assert stage.job_states() == NONE


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize(("one", "other"), [(2, 3), (3, 2)])
def test_claim_evaluates_a_parent_while_its_last_child_is_acked(stage, one, other, commits):
    """The claim neither waits for the ack nor parks the parent behind the finishing child."""
    stage.select(*children_running)
    first, claimer = stage.session(), stage.session()
    with first.transaction(force_rollback=not commits):
        assert run_step(first, f"ack({one}, 1)") == "acked"
        assert stage.select(f"ack({other}, 1)") == "acked"
        claimer.execute("set statement_timeout = '5s'")
        assert run_step(claimer, CLAIM) is None
    assert stage.select(CLAIM) == (1 if commits else None)


@pytest.mark.parametrize(
    "race",
    [
        Race(parent, CHILD, "ack(1, 1)", "acked", [(1, "waiting", 0, 1), (2, "running", 1, 1)],
            waits=True, then={CLAIM: 2}),
        Race(parent, CHILD, "ack(1, 1)", "acked", NONE, commits=False, waits=True),
        Race(parent, "ack(1, 1)", CHILD, "JQ003", NONE, waits=True),
        Race(parent, "ack(1, 1)", CHILD, 2, [PARENT_RUNS, (2, "ready", 0, 0)], commits=False,
            waits=True),
        # Adding a child does not block the parent's heartbeats.
        Race(parent, CHILD, "outcome from heartbeat(1, 1)", "extended",
            [PARENT_RUNS, (2, "ready", 0, 0)]),
        Race(parent, CHILD, "dead_letter(1, 1)", "dead", [(1, "dead", 1, 1), (2, "dead", 0, 0)],
            waits=True),
        Race(parent, "dead_letter(1, 1)", CHILD, "JQ003", [(1, "dead", 1, 1)], waits=True),
        Race(parent, CHILD, "retry(1, 1)", "retried",
            [(1, "waiting", 1, 1), (2, "running", 1, 1)], waits=True, then={CLAIM: 2}),
        Race(parent, CHILD, "cancel(1)", "has children", [PARENT_RUNS, (2, "ready", 0, 0)],
            waits=True),
        Race(parent, CHILD, "cancel_tree(1)", 2, NONE, waits=True),
        Race(parent, "cancel(1)", CHILD, "JQ003", NONE, waits=True),
        Race(parent, CHILD, CHILD, 3, [PARENT_RUNS, (2, "ready", 0, 0), (3, "ready", 0, 0)]),
        # The parent has not been claimed yet.
        Race([ENQUEUE], CHILD, CLAIM, None, [PARENT_WAITS, (2, "running", 1, 1)],
            then={CLAIM: 2}),
        Race([ENQUEUE], CLAIM, CHILD, 2, [PARENT_RUNS, (2, "ready", 0, 0)], waits=True),
    ],
    ids=str,
)  # fmt: skip
def test_adding_a_child_races_with_calls_on_the_parent(stage, race):
    stage.race(race)


@pytest.mark.parametrize(
    "race",
    [
        Race(tree, "cancel_tree(3)", CLAIM, None, NONE, then={CLAIM: None}),
        Race(tree, "cancel_tree(3)", CLAIM, None,
            [PARENT_WAITS, (2, "running", 1, 1), (3, "ready", 0, 0)], commits=False,
            then={CLAIM: 2}),
        Race(tree, CLAIM, "cancel_tree(1)", 3, NONE, waits=True, then={"ack(2, 1)": "gone"}),
        Race(children_running, "ack(2, 1)", "cancel_tree(1)", 2, NONE, waits=True),
        Race(children_running, "cancel_tree(1)", "ack(2, 1)", "gone", NONE, waits=True),
        Race(children_running, "cancel_tree(1)", "ack(2, 1)", "acked",
            [PARENT_WAITS, (3, "running", 1, 1)], commits=False, waits=True, then={CLAIM: None}),
        Race(children_running, "cancel_tree(2)", "cancel_tree(3)", 0, NONE, waits=True),
        Race(children_running, "cancel(2)", "ack(3, 1)", "acked", [PARENT_RUNS], then={CLAIM: 1}),
    ],
    ids=str,
)  # fmt: skip
def test_a_tree_is_cancelled(stage, race):
    stage.race(race)


REDRIVE = "string_agg(job_id::text, ' ') from redrive('{%s}')"
QUEUE = "count(*) from redrive(queue => 'q')"
dead = [*parent, CHILD, CHILD, "dead_letter(1, 1)"]
"""The parent was dead-lettered before its children ran."""


@pytest.mark.parametrize(
    ("one", "other", "commits", "expected", "waits"),
    [
        (REDRIVE % 1, REDRIVE % 1, True, "JQ003", True),
        (REDRIVE % 1, REDRIVE % 1, False, "1 2 3", True),
        (REDRIVE % 1, REDRIVE % 3, True, "JQ003", True),
        (REDRIVE % 3, REDRIVE % 2, True, "JQ003", True),
        (REDRIVE % 3, REDRIVE % 2, False, "2 1 3", True),
        # A redrive by queue skips a tree that another redrive has locked.
        (QUEUE, QUEUE, True, 0, False),
        (REDRIVE % 2, QUEUE, True, 0, False),
        (QUEUE, REDRIVE % 2, True, "JQ003", True),
    ],
)
def test_concurrent_redrives_restore_the_whole_tree_once(
    stage, one, other, commits, expected, waits
):
    stage.select(*dead)
    sessions = (stage.session(), one), (stage.session(), other)
    assert interleave(stage.conn, *sessions, commits=commits, waits=waits) == expected
    assert stage.job_states() == [(1, "waiting", 0, 1), (2, "ready", 0, 0), (3, "ready", 0, 0)]
    assert stage.select(CLAIM, CLAIM, "ack(2, 1)", "ack(3, 1)", CLAIM) == 1
    assert stage.select(RESULTS) == "2 acked, 3 acked"


LATE_CLAIM = late(CLAIM)
RECOVER = late("count from sweep() where task = 'recovered'")
EXHAUST = late("count from sweep() where task = 'exhausted'")
REQUEUE = late("count from sweep() where task = 'late'")
only_child = [TOLERANT, CHILD, CLAIM]
last_attempt = ["alter_queue('q', max_attempts => 1)", *only_child]
child_running = [*parent, CHILD, CLAIM]
"""The parent and its child are both running."""


@pytest.mark.parametrize(
    "race",
    [
        # The unparked parent is behind the sweeping session's watermark, so it counts as late.
        Race(only_child, "ack(2, 1)", RECOVER, 0, [PARENT_RUNS],
            then={REQUEUE: 1, LATE_CLAIM: 1}),
        Race(only_child, "ack(2, 1)", RECOVER, 0, [PARENT_WAITS, (2, "running", 2, 2)],
            commits=False, then={RECOVER: 1, LATE_CLAIM: 2}),
        Race(only_child, RECOVER, "ack(2, 1)", "lost", [PARENT_WAITS, (2, "running", 2, 2)],
            waits=True, then={LATE_CLAIM: 2}),
        Race(last_attempt, EXHAUST, "ack(2, 1)", "gone", [PARENT_RUNS, (2, "dead", 1, 1)],
            waits=True, then={LATE_CLAIM: 1}),
        Race(last_attempt, EXHAUST, "ack(2, 1)", "acked", [PARENT_RUNS],
            commits=False, waits=True, then={LATE_CLAIM: 1}),
        # The parent is dead-lettered while its child is being acked.
        Race(child_running, "ack(2, 1)", "dead_letter(1, 1)", "dead", [(1, "dead", 1, 1)],
            then={STRANDED: 0}),
        Race(child_running, "ack(2, 1)", "dead_letter(1, 1)", "dead",
            [(1, "dead", 1, 1), (2, "dead", 1, 1)], commits=False, then={STRANDED: 1}),
        Race(child_running, "dead_letter(1, 1)", "ack(2, 1)", "gone",
            [(1, "dead", 1, 1), (2, "dead", 1, 1)], waits=True),
    ],
    ids=str,
)  # fmt: skip
def test_sweep_races_with_the_ack_of_a_child(stage, race):
    stage.race(race)


@pytest.mark.parametrize(
    ("given", "end", "expected", "commits", "then"),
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
def test_uncommitted_dependent_does_not_block_its_dependency(
    stage, given, end, expected, commits, then
):
    dead = [(1, "dead", 1, 1)] if expected == "dead" else []
    left = [(2, "running", 1, 1)] if then else [(2, "cancelled", 0, 0)] * commits
    race = Race(given, DEPEND, end, expected, [*dead, *left], commits=commits, then={CLAIM: then})
    stage.race(race)


@pytest.mark.parametrize(
    ("end", "commits", "expected", "final_jobs"),
    [
        ("ack(1, 1)", True, "JQ003", NONE),
        ("ack(1, 1)", False, 2, [PARENT_RUNS, (2, "waiting", 0, 0)]),
        ("cancel(1)", True, "JQ003", NONE),
        ("cancel(1)", False, 2, [PARENT_RUNS, (2, "waiting", 0, 0)]),
        ("dead_letter(1, 1)", True, "JQ003", [(1, "dead", 1, 1)]),
        # The dependency is not finished, so the dependent waits for its next attempt.
        ("retry(1, 1)", True, 2, [(1, "running", 2, 2), (2, "waiting", 0, 0)]),
        ("release(1, 1)", True, 2, [(1, "running", 1, 2), (2, "waiting", 0, 0)]),
    ],
)
def test_enqueue_waits_for_a_dependency_that_is_being_settled(
    stage, end, commits, expected, final_jobs
):
    after = {CLAIM: 1 if final_jobs and final_jobs[0][3] == 2 else None}
    stage.race(
        Race(parent, end, DEPEND, expected, final_jobs, commits=commits, waits=True, then=after)
    )


def test_batches_that_end_children_of_the_same_parents(stage):
    """The acks skip the locked parents. A later claim unparks each parent once."""
    stage.select(ENQUEUE, ENQUEUE)
    for parent_id in (1, 2, 2, 1):
        stage.select(f"enqueue('q', parent_id => {parent_id})")
    assert stage.select("count(*) from claim('q', 'w', 9)") == 4
    holder, first, second = stage.session(), stage.session(), stage.session()
    with holder.transaction():
        holder.execute("select from job where id in (1, 2) for update")
        for conn, ids in ((first, "{4,3}"), (second, "{6,5}")):
            many = f"string_agg(outcome, ' ') from ack_many('{ids}', '{{1,1}}')"
            assert run_step(conn, many) == "acked acked"
    claim_all = "string_agg(job_id::text, ' ' order by job_id) from claim('q', 'w', 9)"
    assert stage.select(late(claim_all)) == "1 2"
    assert stage.select(claim_all) is None


def test_ack_does_not_wait_for_the_replacement_of_a_dependent(stage):
    """The two calls therefore cannot deadlock, whichever row each locks first."""
    stage.select(*parent, "enqueue('q', dedup_key => 'k', depends_on => '{1}')")
    producer = stage.session()
    with producer.transaction():
        replace = "outcome from enqueue('q', dedup_key => 'k', dedup_mode => 'replace')"
        assert run_step(producer, replace) == "replaced"
        assert stage.select("ack(1, 1)") == "acked"
    assert stage.select(CLAIM) == 2
    assert stage.select("ack(2, 1)") == "acked"


@pytest.mark.parametrize("commits", [True, False])
def test_waiting_cancel_tree_does_not_block_the_ack_of_a_sibling(stage, commits):
    stage.select(*children_running)
    holder, acking, cancelling = stage.session(), stage.session(), stage.session()
    with holder.transaction(force_rollback=not commits):
        assert run_step(holder, "ack(3, 1)") == "acked"
        cancel = Call(cancelling, "select cancel_tree(1)")
        wait_for_lock(stage.conn, cancelling.info.backend_pid)
        assert run_step(acking, "ack(2, 1)") == "acked"
    assert cancel.end() == (1 if commits else 2)
    assert stage.job_states() == NONE


def test_claim_skips_a_parent_that_is_gaining_a_child(stage):
    """Otherwise the parent would run now and again after the new child."""
    given = [*children_running, "ack(2, 1)", "ack(3, 1)"]
    final_jobs = [PARENT_WAITS, (4, "running", 1, 1)]
    stage.race(Race(given, CHILD, CLAIM, None, final_jobs, then={CLAIM: 4, NEXT: None}))


@pytest.mark.parametrize(
    ("step", "result", "left", "cancelled"), [("ack(3, 1)", "acked", 3, 5), (CLAIM, 4, 2, 6)]
)
def test_a_tree_that_is_being_cancelled_starts_no_more_work(stage, step, result, left, cancelled):
    stage.select(*children_running, CHILD, CHILD, CHILD)
    holder, cancelling = stage.session(), stage.session()
    with holder.transaction():
        assert run_step(holder, step) == result
        cancel = Call(cancelling, "select cancel_tree(1)")
        wait_for_lock(stage.conn, cancelling.info.backend_pid)
        # cancel_tree releases its locks five times a second, so a single claim may succeed.
        assert None in [stage.select(CLAIM) for _ in range(left)]
    assert cancel.end() == cancelled
    assert stage.job_states() == NONE


def test_cancel_tree_respects_lock_timeout(stage):
    stage.select(*children_running)
    holder, cancelling = stage.session(), stage.session()
    cancelling.execute("set lock_timeout = '300ms'")
    with holder.transaction():
        assert run_step(holder, "ack(3, 1)") == "acked"
        assert run_step(cancelling, "cancel_tree(1)") == "55P03"
        assert run_step(cancelling, "current_setting('lock_timeout')") == "300ms"
    assert run_step(cancelling, "cancel_tree(1)") == 2
    assert run_step(cancelling, "current_setting('lock_timeout')") == "300ms"


def test_cancels_in_opposite_orders_report_a_deadlock(stage):
    """The lock retries in cancel must not hide a deadlock from the server."""
    stage.select(ENQUEUE, ENQUEUE)
    one, other = stage.session(), stage.session()
    for conn, job_id in ((one, 1), (other, 2)):
        conn.execute("begin")
        assert run_step(conn, f"cancel({job_id})") == "cancelled"
    call = Call(one, "select cancel(2)")
    wait_for_lock(stage.conn, one.info.backend_pid)

    assert {run_step(other, "cancel(1)"), call.end()} == {"40P01", "cancelled"}


def test_cancel_of_many_trees_waits_for_a_locked_child(stage):
    """After its first trees, a transaction tries the locks without a subtransaction."""
    stage.select(*children_running)
    worker, canceller = stage.session(), stage.session()
    with canceller.transaction():
        for _ in range(10):
            canceller.execute(
                "select cancel_tree(job_id) from enqueue_tree(%s) where ordinal = 1",
                ['{"queue": "q", "children": [{}]}'],
            )
        with worker.transaction():
            worker.execute("select enqueue('q', parent_id => 3)")
            call = Call(canceller, "select cancel_tree(1)")
            wait_for_lock(stage.conn, canceller.info.backend_pid)
        assert call.end() == 4
    assert stage.job_states() == NONE


def test_cancel_of_many_trees_locks_the_other_children_before_it_waits(stage):
    stage.select(*children_running, CHILD)
    worker, canceller = stage.session(), stage.session()
    with canceller.transaction():
        for _ in range(10):
            canceller.execute(
                "select cancel_tree(job_id) from enqueue_tree(%s) where ordinal = 1",
                ['{"queue": "q", "children": [{}]}'],
            )
        with worker.transaction():
            assert run_step(worker, "ack(2, 1)") == "acked"
            call = Call(canceller, "select cancel_tree(1)")
            wait_for_lock(stage.conn, canceller.info.backend_pid)
            claimed = stage.select(CLAIM)
        assert (claimed, call.end()) == (None, 3)


def test_a_new_tree_waits_for_duplicates_with_higher_ids_than_its_root(stage):
    first, second = stage.session(), stage.session()
    children = '[{"dedup_key": "a"}, {"dedup_key": "b"}]'
    with first.transaction():
        run_step(first, "enqueue('q', dedup_key => 'a')")
        call = Call(second, f"""select enqueue_tree('{{"queue": "q", "children": {children}}}')""")
        wait_for_lock(stage.conn, second.info.backend_pid)
        assert run_step(first, "job_id from enqueue('q', dedup_key => 'b')") > 2
    call.end()
    assert stage.select("count(ack(job_id, token)) from claim('q', 'w', 9)") == 2
    assert stage.select(NEXT) == 2
