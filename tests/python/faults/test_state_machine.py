"""Random steps of three sessions, with transactions, savepoints and killed backends.

`make lab ARGS=steps` goes on with others for as long as one likes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from harness.oracles.state_machine import play
from harness.races.interleaving import staged
from support.injection import inject, trigger, wrap

if TYPE_CHECKING:
    from collections.abc import Iterator

    from harness.races.interleaving import Stage
    from support.servers import Server

PLANTS = {
    "ack ignores the token": wrap(
        "ack", before="$2 := coalesce((select j.token from job j where j.id = $1), $2);"
    ),
    "max_attempts is ignored": wrap(
        "_dead_letter_jobs", before="if $2 = 'max attempts exceeded' then return 0; end if;"
    ),
    "a suspended job can be claimed": trigger(
        "before update on job", "new.run_at := old.run_at;", when="new.run_at = 'infinity'"
    ),
}


@pytest.fixture
def stage(server: Server, template: str) -> Iterator[Stage]:
    with staged(server, template) as stage:
        yield stage


def test_the_queue_does_as_its_model(stage: Stage) -> None:
    answers = play(stage, seed=1, runs=40)
    assert len(answers) > 20


@pytest.mark.parametrize("plant", PLANTS)
def test_a_planted_fault_is_noticed(stage: Stage, plant: str) -> None:
    inject(stage.conn, PLANTS[plant])
    with pytest.raises(AssertionError):
        play(stage, seed=1, runs=1000)
