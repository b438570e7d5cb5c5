"""Publishers meet those who subscribe, unsubscribe and drop queues."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from harness.races.interleaving import Place, Race, Stage, staged
from support.servers import wait_for_lock
from support.sql import Call

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.servers import Server

PUBLISH = "publish('a.b', '1')"
KEYED = "publish('a.b', '2', dedup_key => 'k')"
DROP = "drop_queue('q')"
DROPPED = "count from sweep() where task = 'dropped'"
SUBSCRIBE = "subscribe('a.#', 'q')"
UNSUBSCRIBE = "unsubscribe('a.#', 'q')"
LEFT = "count(*) from subscription"
ROUTES = "count(*) from test_routing('a.b')"

ONE = [(1, "ready", 0, 0)]
DEAD = [(1, "dead", 0, 0)]
NONE: list[Place] = []


@pytest.fixture(scope="module")
def opened(server: Server, template: str) -> Iterator[Stage]:
    with staged(server, template) as stage:
        yield stage


@pytest.fixture
def stage(opened: Stage) -> Stage:
    return opened.fresh("create_queue('q')", "create_queue('r')")


@pytest.mark.parametrize(
    "race",
    [
        # What is not committed is not there yet, and nobody waits for it.
        Race([], SUBSCRIBE, PUBLISH, 0, NONE, then={ROUTES: 1}),
        Race([], SUBSCRIBE, PUBLISH, 0, NONE, then={ROUTES: 0}, commits=False),
        Race([SUBSCRIBE], PUBLISH, UNSUBSCRIBE, True, ONE, then={ROUTES: 0}),
        Race([SUBSCRIBE], UNSUBSCRIBE, PUBLISH, 1, ONE, then={ROUTES: 0}),
        # Its queue was there when it was published, and is gone when it can be claimed.
        Race([SUBSCRIBE], PUBLISH, DROP, 0, DEAD, then={DROPPED: 1, LEFT: 0}),
        Race([SUBSCRIBE], DROP, PUBLISH, 1, DEAD, then={DROPPED: 1, LEFT: 0}),
        Race([SUBSCRIBE], DROP, PUBLISH, 1, ONE, commits=False, then={DROPPED: 0}),
        # Those who change subscriptions wait for each other.
        Race([], SUBSCRIBE, SUBSCRIBE, False, NONE, waits=True, then={LEFT: 1}),
        Race([], SUBSCRIBE, SUBSCRIBE, True, NONE, commits=False, waits=True, then={LEFT: 1}),
        Race([], DROP, SUBSCRIBE, "JQ001", NONE, waits=True, then={LEFT: 0}),
        Race([], DROP, SUBSCRIBE, True, NONE, commits=False, waits=True, then={LEFT: 1}),
        Race([], SUBSCRIBE, DROP, 0, NONE, waits=True, then={LEFT: 0}),
        # Not with a snapshot that still shows the queue.
        Race([], DROP, SUBSCRIBE, "40001", NONE, waits=True, isolation="repeatable read"),
    ],
    ids=str,
)
def test_who_publishes_waits_for_nobody(stage: Stage, race: Race) -> None:
    stage.race(race)


@pytest.mark.parametrize("commits", [True, False])
def test_two_publishers_with_one_key(stage: Stage, commits: bool) -> None:
    """In both queues the second waits for the first."""
    both = [SUBSCRIBE, "subscribe('a.b', 'r')"]
    first = 1 if commits else 3
    ends = [(first, "ready", 0, 0), (first + 1, "ready", 0, 0)]
    payload = "payload from jobs limit 1"
    stage.race(
        Race(
            both,
            KEYED.replace("'2'", "'1'"),
            KEYED,
            2,
            ends,
            commits=commits,
            waits=True,
            then={payload: 1 if commits else 2},
        )
    )


def test_a_queue_is_dropped_while_a_key_is_waited_for(stage: Stage) -> None:
    """The publisher named none, so it hears of none: the others get their jobs."""
    stage.say(SUBSCRIBE, "subscribe('a.b', 'r')")
    holder, publisher = stage.session(), stage.session()
    with holder.transaction():
        holder.execute("select enqueue('q', dedup_key => 'k')")
        call = Call(publisher, f"select {KEYED}")
        wait_for_lock(stage.conn, publisher.info.backend_pid)
        assert stage.say("drop_queue('r')") == 0
    assert call.end() == 1
    assert stage.places() == ONE
    assert stage.say(LEFT) == 1
