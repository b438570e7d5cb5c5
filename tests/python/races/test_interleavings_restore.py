"""Races between calls that restore cancelled jobs and calls on their parents or prerequisites."""

import pytest

from harness.races.interleaving import Race, late, lock_all

SWEEP = late("count(*) from sweep()")
REDRIVE = "outcome from redrive('{1}') where job_id = 1"
RESTORE_ALL = """array_agg(outcome) from change_jobs('restore', '{"queue": "q"}')"""

DEPENDENT = ["enqueue('q')", "enqueue('q', depends_on => '{1}')"]
DIES = "dead_letter_job(1)"
EVALUATE = "count(*) from claim('q', 'w')"


def jobs(*states):
    """Returns the final jobs 1, 2, ... in these states, none of which was ever claimed."""
    return [(job_id, state, 0, 0) for job_id, state in enumerate(states, 1)]


@pytest.fixture
def stage(stage):
    stage.select("alter_queue('q', keep_done => '1 day')")
    return stage


def test_two_bulk_restores_restore_a_job_once(stage):
    given = ["enqueue('q')", "cancel(1)"]
    stage.race(Race(given, RESTORE_ALL, RESTORE_ALL, ["skipped"], jobs("ready"), waits=True))


def test_a_bulk_restore_waits_for_the_death_of_a_parent(stage):
    given = ["enqueue('q')", "enqueue('q', parent_id => 1)", "cancel(2)"]
    final_jobs = jobs("dead", "cancelled")
    stage.race(Race(given, DIES, RESTORE_ALL, ["parent ended"], final_jobs, waits=True))


def test_a_redrive_waits_for_a_restore_that_holds_its_dependent(stage):
    given = [*DEPENDENT, DIES, EVALUATE]
    final_jobs = jobs("ready", "waiting")
    stage.race(Race(given, "restore_job(2)", REDRIVE, "redriven", final_jobs, waits=True))


def test_a_dependent_is_not_cancelled_while_its_failed_link_is_locked(stage):
    lock = lock_all("link")
    then = {"count(*) from done_job": 0, REDRIVE: "redriven"}
    stage.race(Race([*DEPENDENT, DIES], lock, EVALUATE, 0, jobs("ready", "waiting"), then=then))


@pytest.mark.parametrize(
    "lock",
    ["done_job where id = 3", "job where id = 2", "link where job_id = 3 and child"],
    ids=["history", "parent", "link"],
)
def test_a_redrive_leaves_a_locked_dependent_to_sweep(stage, lock):
    """Job 3 has the parent 2, the dead dependency 1 and the dead child 4."""
    stage.select(
        "enqueue('q')",
        "enqueue('q', delay => '1 day')",
        "enqueue('q', parent_id => 2, depends_on => '{1}')",
        "enqueue('q', parent_id => 3)",
    )
    # As for a child that a handler has added, its death must not cancel the parent.
    stage.conn.execute("update job set on_dead = null where id = 3")
    given = ["dead_letter_job(4)", DIES, EVALUATE]
    final_jobs = jobs("ready", "scheduled", "cancelled", "dead")
    stage.race(Race(given, lock_all(lock), REDRIVE, "redriven", final_jobs))
    assert stage.select(SWEEP, "state from all_jobs where job_id = 3") == "waiting"


def test_a_tree_learns_of_the_death_of_a_duplicate_child_before_its_commit(stage):
    given = ["enqueue('q', dedup_key => 'k')"]
    tree = """count(*) from enqueue_tree('{"queue": "q", "children": [{"dedup_key": "k"}]}')"""
    stage.race(Race(given, tree, DIES, "dead", jobs("dead", "cancelled"), then={EVALUATE: 0}))
