"""Producers meet in a window of a dedup key and at its end, and sweeps that remove what is left."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from harness.races.interleaving import Place, Race, Stage, late, staged

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.servers import Server

THROTTLE = "outcome from enqueue('q', '2', dedup_key => 'k', dedup_for => '1 hour')"
REPLACE = THROTTLE.replace("'k'", "'k', dedup_mode => 'replace'")
DEBOUNCE = THROTTLE.replace("'k'", "'k', dedup_mode => 'debounce'")
PLAIN = "outcome from enqueue('q', '2', dedup_key => 'k')"
CLAIM = "job_id from claim('q', 'w')"
ACK = "ack(1, 1)"
PURGED = "count from sweep() where task = 'purged'"
KEYS = "count(*) from dedup"
PAYLOAD = "payload from jobs where dedup_key = 'k' order by job_id desc"

READY = [(1, "ready", 0, 0)]
RUNNING = [(1, "running", 1, 1)]
SECOND = [(2, "ready", 0, 0)]
THIRD = [(3, "ready", 0, 0)]
NONE: list[Place] = []

held = [THROTTLE.replace("'2'", "'1'")]
running = [*held, CLAIM]
done = [*running, ACK]


@pytest.fixture(scope="module")
def opened(server: Server, template: str) -> Iterator[Stage]:
    with staged(server, template) as stage:
        yield stage


@pytest.fixture
def stage(opened: Stage) -> Stage:
    return opened.fresh("create_queue('q', retry_delay => '0')")


@pytest.mark.parametrize("isolation", ["read committed", "repeatable read"])
@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("step", [THROTTLE, REPLACE, PLAIN])
def test_the_second_waits_for_the_first_of_a_window(
    stage: Stage, step: str, commits: bool, isolation: str
) -> None:
    hears = "inserted"
    if commits:
        hears = "replaced" if step == REPLACE else "existing"
        hears = hears if isolation == "read committed" else "40001"
    ends = READY if commits else SECOND
    stage.race(
        Race([], held[0], step, hears, ends, commits=commits, waits=True, isolation=isolation)
    )


@pytest.mark.parametrize("isolation", ["read committed", "repeatable read"])
@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("step", [THROTTLE, PLAIN])
def test_the_second_waits_for_the_first_of_the_next_window(
    stage: Stage, step: str, commits: bool, isolation: str
) -> None:
    hears = "inserted"
    if commits:
        hears = "existing" if isolation == "read committed" else "40001"
    stage.race(
        Race(
            done,
            late(THROTTLE),
            late(step),
            hears,
            SECOND if commits else THIRD,
            commits=commits,
            waits=True,
            isolation=isolation,
            then={KEYS: 1},
        )
    )


@pytest.mark.parametrize(
    "race",
    [
        # Within a window nobody cares what becomes of its job.
        Race(running, ACK, THROTTLE, "existing", NONE),
        Race(running, ACK, THROTTLE, "existing", RUNNING, commits=False),
        Race(running, "retry(1, 1)", THROTTLE, "existing", [(1, "ready", 1, 1)]),
        Race(running, THROTTLE, ACK, "acked", NONE),
        Race(running, REPLACE, ACK, "acked", NONE, then={KEYS: 1}),
        Race(done, REPLACE, THROTTLE, "existing", NONE),
        # A replacement meets a claim as without a window, but there is no second job.
        Race(held, CLAIM, REPLACE, "existing", RUNNING, waits=True),
        Race(held, CLAIM, REPLACE, "replaced", READY, commits=False, waits=True),
        Race(held, REPLACE, CLAIM, None, READY, then={PAYLOAD: 2}),
        # What puts a job off does not lose it.
        Race([DEBOUNCE], DEBOUNCE, DEBOUNCE, "replaced", [(1, "scheduled", 0, 0)], waits=True),
        Race(
            [DEBOUNCE],
            late(CLAIM),
            DEBOUNCE,
            "inserted",
            [*RUNNING, *SECOND],
            waits=True,
        ),
        # Sweeps wait for nobody, and take nothing that is in use.
        Race(done, late(THROTTLE), late(PURGED), 0, SECOND, then={KEYS: 1}),
        Race(done, late(THROTTLE), late(PURGED), 0, NONE, commits=False, then={late(PURGED): 1}),
        Race(done, late(PURGED), late(THROTTLE), "inserted", SECOND, waits=True, then={KEYS: 1}),
        Race(
            done,
            late(PURGED),
            late(THROTTLE),
            "inserted",
            SECOND,
            commits=False,
            waits=True,
            then={KEYS: 1},
        ),
        Race(done, late(PURGED), late(PURGED), 0, NONE, then={KEYS: 0}),
    ],
    ids=str,
)
def test_within_a_window_and_at_its_end(stage: Stage, race: Race) -> None:
    stage.race(race)


def test_sweeps_share_out_windows_that_have_ended(stage: Stage) -> None:
    """Nor does one wait for another that removes old marks."""
    stage.say(*(f"enqueue('q', dedup_key => '{key}', dedup_for => '1 hour')" for key in "abc"))
    stage.say("count(*) from claim('q', 'w', 3)", "count(*) from ack_many('{1,2,3}', '{1,1,1}')")
    one = late("count from sweep(1) where task = 'purged'")
    assert stage.say(one) == 1
    stage.conn.execute("update mark set made_at = made_at - interval '1 hour'")
    stage.race(Race([], one, late(PURGED), 1, NONE))
    assert stage.say(KEYS) == 0
