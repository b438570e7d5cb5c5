"""Whoever makes the job of a tick meets others that do, and those that change the schedule.

The tick is an hour away; the sessions that fire have a clock that is two hours ahead.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from harness.races.interleaving import Place, Race, Stage, late, say, staged

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.servers import Server

FIRE = late("count from sweep() where task = 'fired'")
CLAIM = late("job_id from claim('q', 'w')")

SAME = "schedule('s', 'q', every => '10000 days')"
PAYLOAD = "schedule('s', 'q', every => '10000 days', payload => '7')"
TIMES = "schedule('s', 'q', every => '9999 days')"
PAUSE = "pause_schedule('s')"
REMOVE = "unschedule('s')"

READY = [(1, "ready", 0, 0)]
TAKEN = [(1, "running", 1, 1)]
AGAIN = [(2, "ready", 0, 0)]
"""The number that a rollback took is not used again."""
NONE: list[Place] = []


@pytest.fixture(scope="module")
def opened(server: Server, template: str) -> Iterator[Stage]:
    with staged(server, template) as stage:
        yield stage


@pytest.fixture
def stage(opened: Stage) -> Stage:
    stage = opened.fresh("create_queue('q', visibility_timeout => '5 h')", SAME)
    stage.conn.execute(
        "update pgq_sql.schedule"
        " set tick_at = now() + interval '1 h', due_at = now() + interval '1 h'"
    )
    return stage


makers = pytest.mark.parametrize(
    ("one", "ends"), [(FIRE, READY), (CLAIM, TAKEN)], ids=["sweep", "claim"]
)
others = pytest.mark.parametrize(
    ("other", "nothing"), [(FIRE, 0), (CLAIM, None)], ids=["sweep", "claim"]
)


@makers
@others
def test_a_tick_has_one_job_and_nobody_waits(
    stage: Stage, one: str, ends: list[Place], other: str, nothing: object
) -> None:
    stage.race(Race([], one, other, nothing, ends, then={FIRE: 0}))


@makers
@others
def test_what_is_rolled_back_the_next_one_does(
    stage: Stage, one: str, ends: list[Place], other: str, nothing: object
) -> None:
    stage.race(Race([], one, other, nothing, AGAIN, commits=False, then={FIRE: 1}))
    assert stage.say(FIRE) == 0


@pytest.mark.parametrize("commits", [True, False])
def test_a_producer_with_the_same_key_holds_up_no_claim(stage: Stage, commits: bool) -> None:
    """Such a job waits for it; the tick waits for a later look."""
    stage.conn.execute("update pgq_sql.schedule set dedup_key = 'k'")
    stage.say("enqueue('q')")
    holder = "enqueue('q', dedup_key => 'k')"
    made = [(2 if commits else 3, "ready", 0, 0)]
    after = {"last_error is null from schedule": True, FIRE: int(not commits)}
    stage.race(Race([], holder, CLAIM, 1, [*TAKEN, *made], commits=commits, then=after))


def test_claims_with_an_old_snapshot_leave_it_to_others(stage: Stage) -> None:
    old = "repeatable read"
    stage.race(Race([], "1", CLAIM, None, READY, then={FIRE: 1}, isolation=old))


@pytest.mark.parametrize(
    ("step", "fired"), [(SAME, 1), (PAYLOAD, 1), (TIMES, 0), (PAUSE, 0), (REMOVE, 0)]
)
@pytest.mark.parametrize("commits", [True, False])
def test_a_schedule_is_changed_before_its_tick(
    stage: Stage, step: str, fired: int, commits: bool
) -> None:
    """Who fires does not wait for the change, but comes again; one that is none holds up nobody."""
    if step == SAME:
        stage.race(Race([], step, FIRE, 1, READY, commits=commits, then={FIRE: 0}))
        return
    after = fired if commits else 1
    race = Race([], step, FIRE, 0, READY if after else NONE, commits=commits, then={FIRE: after})
    stage.race(race)
    if after:
        assert stage.say("payload from job") == (7 if step == PAYLOAD and commits else {})


@pytest.mark.parametrize(
    ("step", "answer"), [(PAYLOAD, True), (TIMES, True), (PAUSE, True), (REMOVE, True)]
)
@pytest.mark.parametrize("commits", [True, False])
def test_a_schedule_is_changed_while_its_tick_is_dealt_with(
    stage: Stage, step: str, answer: object, commits: bool
) -> None:
    """The change waits, and brings the tick neither again nor into oblivion."""
    after = 1 if step == PAYLOAD and not commits else 0
    ends = READY if commits else AGAIN if after else NONE
    stage.race(Race([], FIRE, step, answer, ends, commits=commits, waits=True, then={FIRE: after}))


@pytest.mark.parametrize("commits", [True, False])
def test_two_resume_a_schedule(stage: Stage, commits: bool) -> None:
    """Only one has ended the pause."""
    resume = "resume_schedule('s')"
    stage.race(Race([PAUSE], resume, resume, not commits, NONE, commits=commits, waits=True))


def test_the_same_again_does_not_wait_for_a_tick(stage: Stage) -> None:
    stage.race(Race([], FIRE, SAME, False, READY))


@pytest.mark.parametrize("commits", [True, False])
def test_two_make_the_same_schedule(stage: Stage, commits: bool) -> None:
    """As the workers of a deployment do when they start."""
    new = "schedule('new', 'q', every => '10000 days')"
    stage.race(Race([], new, new, True, NONE, commits=commits, waits=True))
    assert stage.say("count(*) from schedule where name = 'new'") == 1


def test_many_at_once_share_out_what_was_missed(stage: Stage) -> None:
    """Sweeps and claims, each in steps of a few: each of 600 ticks has one job, and in order."""
    stage.say(REMOVE)
    stage.say(*(f"schedule('{name}', 'q', every => '1 min', misfire => 'all')" for name in "abcde"))
    sessions = [stage.session(FIRE) for _ in range(6)]

    def work(number: int) -> None:
        step = "count(*) from sweep(7)" if number % 2 else "count(*) from claim('q', 'w')"
        late_ones = "exists (select from schedule where tick_at < _now() - interval '1 min')"
        while say(sessions[number], late_ones):
            say(sessions[number], step)

    with ThreadPoolExecutor(len(sessions)) as threads:
        list(threads.map(work, range(len(sessions))))
    jobs = "select headers ->> 'schedule', headers ->> 'tick' from pgq_sql.job order by id"
    ticks = [(str(name), str(tick)) for name, tick in stage.conn.execute(jobs.encode())]
    assert len(set(ticks)) == len(ticks) >= 5 * 119
    for name in "abcde":
        own = [tick for of, tick in ticks if of == name]
        assert own == sorted(own)
