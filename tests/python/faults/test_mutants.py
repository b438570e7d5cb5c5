"""Checks the mutation tools on a sample. `make lab ARGS=mutants` runs every mutant."""

from collections import Counter

import pytest

from harness.mutation.equivalent import EQUIVALENT
from harness.mutation.mutations import DECLARED, KINDS, install_mutant, mutants, mutants_of
from harness.mutation.runner import MutantRunner

MIN_MUTANTS = {"revoke": 2}
"""The default is 10. Fewer mutants suggest that a pattern no longer matches the sources."""

KILLERS = {
    "_settle_failures/lock/for update of j": (
        "races/test_interleavings.py::test_the_last_attempt_ends_once[dead_letter(1, 1)]"
    ),
    "_lock_jobs/wait/skip locked": (
        "races/test_interleavings_trees.py::test_a_tree_that_is_being_cancelled_starts_no_more_work"
        "[job_id from claim('q', 'w')-4-2-6]"
    ),
    "_lock_recoverable_jobs/fence/j.lease_until <= clock"
    " (after bounds.head_id, n_past_head)) and)": (
        "races/test_order_races.py::test_sweep_keeps_a_lease_renewed_after_its_snapshot"
    ),
    "_choose_candidates/clock/_now() (after if; clock :=)": (
        "races/test_order_races.py::test_lease_starts_after_the_claim_has_its_locks[unchanged]"
    ),
    "promote/comparison/j.run_at < 'infinity'": (
        "races/test_interleavings.py::test_races_on_an_unclaimed_job[suspend-commits-promote]"
    ),
    "_requeue_late_jobs/call/_register_producer(lane_id)": (
        "races/test_producer_registration.py"
        "::test_sweep_that_requeues_a_late_job_registers_a_producer"
    ),
}  # fmt: skip


def test_every_pattern_finds_mutants():
    found = Counter(mutant.kind for mutant in mutants())
    assert [kind for kind in KINDS if found[kind] < MIN_MUTANTS.get(kind, 10)] == []


@pytest.mark.lab
def test_every_mutant_can_be_installed(conn):
    """A mutant that fails to install would wrongly count as detected."""
    with conn.transaction():
        for mutant in mutants():
            install_mutant(conn, mutant)


def test_names_are_unique_and_listed_names_exist():
    names = Counter(mutant.name for mutant in mutants())
    assert [name for name in (*names, *EQUIVALENT, *KILLERS) if names[name] != 1] == []


def test_a_new_condition_renames_no_mutant():
    source = """
        select from job j where j.id = 1 and j.run_at < horizon for update;
        select from job j where j.id = 2 and j.run_at < horizon;"""
    added = "select from job j where j.run_at <= horizon; -- a comment"
    before, after = (
        {mutant.name: mutant.line for mutant in mutants_of("f", text)}
        for text in (source, added + source)
    )
    assert len(before) == 3
    assert before.items() < after.items()


@pytest.mark.lab
@pytest.mark.parametrize("name", KILLERS)
def test_a_mutant_is_detected(server, template, name):
    assert MutantRunner(server, template).pytest(KILLERS[name], mutant=name) == KILLERS[name]


@pytest.mark.lab
@pytest.mark.parametrize("kind", DECLARED)
def test_a_catalog_check_detects_the_mutant(server, template, kind):
    mutant = next(mutant for mutant in mutants() if mutant.kind == kind)
    assert MutantRunner(server, template).killer(mutant) is not None
