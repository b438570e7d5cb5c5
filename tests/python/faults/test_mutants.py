"""Tests notice what is taken out of the engine: a few of what `make lab ARGS=mutants` does."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

import psycopg
import pytest

from harness.mutation.equivalent import EQUIVALENT
from harness.mutation.mutations import DECLARED, KINDS, mutants, plant
from harness.mutation.runner import Gauntlet

if TYPE_CHECKING:
    from support.servers import Server

FEWEST = {"revoke": 2}
"""Of a kind: with less, its pattern does not fit the sources any more."""

KILLERS = {
    "dead_letter_many/lock/1": (
        "races/test_interleavings.py::test_the_last_attempt_ends_once[dead_letter(1, 1)]"
    ),
    "_cancel_subtree/wait/1": (
        "races/test_interleavings_trees.py::test_a_tree_that_is_being_cancelled_starts_no_more_work"
        "[job_id from claim('q', 'w')-4-2-6]"
    ),
    "_sweep_lane/fence/3": (
        "races/test_order_races.py::test_a_lease_that_is_renewed_while_a_sweep_looks"
    ),
    "_claim_grouped/clock/1": (
        "races/test_order_races.py::test_a_run_begins_when_its_claim_has_the_locks[as it is]"
    ),
    "promote/comparison/1": (
        "races/test_interleavings.py::test_a_waiting_job[suspend-commits-promote]"
    ),
    "_sweep_lane/call/1": (
        "races/test_producer_registration.py::test_who_places_a_job_is_announced[given9-count(*) from sweep()-1]"
    ),
}  # fmt: skip


def test_every_pattern_finds_mutants() -> None:
    found = Counter(mutant.kind for mutant in mutants())
    assert [kind for kind in KINDS if found[kind] < FEWEST.get(kind, 10)] == []


def test_every_mutant_can_be_installed(server: Server, template: str) -> None:
    """One that cannot would be noticed by any test."""
    with (
        server.database(template) as name,
        psycopg.connect(server.dsn(name, server.owner)) as conn,
    ):
        for mutant in mutants():
            plant(conn, mutant)


def test_equivalent_mutants_are_where_they_were() -> None:
    lines = {mutant.name: mutant.line for mutant in mutants()}
    assert [name for name, (text, _) in EQUIVALENT.items() if text not in lines.get(name, "")] == []


@pytest.mark.parametrize("name", KILLERS)
def test_a_mutant_is_noticed(server: Server, template: str, name: str) -> None:
    assert Gauntlet(server, template).pytest(KILLERS[name], mutant=name) == KILLERS[name]


@pytest.mark.parametrize("kind", DECLARED)
def test_the_catalog_tells_of_it(server: Server, template: str, kind: str) -> None:
    mutant = next(mutant for mutant in mutants() if mutant.kind == kind)
    assert Gauntlet(server, template).killer(mutant) is not None
