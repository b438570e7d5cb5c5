"""Random steps of three sessions, with transactions, savepoints and killed backends.

`make lab ARGS=steps` goes on with others for as long as one likes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from harness.oracles.state_machine import play
from harness.races.interleaving import staged
from support.injection import patch

if TYPE_CHECKING:
    from collections.abc import Iterator

    from harness.races.interleaving import Stage
    from support.servers import Server

PLANTS = {
    "an ack does not look at the token": ("ack", "j.token = ack.token", "true"),
    "the last attempt is not the last": ("retry_many", "j.attempt >=", "j.attempt >"),
    "a suspended job can be claimed": ("suspend", "run_at = 'infinity'", "run_at = j.run_at"),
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
    patch(stage.conn, *PLANTS[plant])
    with pytest.raises(AssertionError):
        play(stage, seed=1, runs=1000)
