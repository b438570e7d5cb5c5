"""Races between sessions that fire a schedule and sessions that change it.

The next tick is one hour away. Sessions that fire it have a clock that is two hours ahead.
"""

from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.races.interleaving import Race, late, run_step
from support.postgres.servers import wait_for_lock

FIRE = late("count from sweep() where task = 'fired'")
CLAIM = late("job_id from claim('q', 'w')")

SAME = "schedule('s', 'q', every => '10000 days')"
PAYLOAD = "schedule('s', 'q', every => '10000 days', payload => '7')"
TIMES = "schedule('s', 'q', every => '9999 days')"
PAUSE = "pause_schedule('s')"
REMOVE = "unschedule('s')"

READY = [(1, "ready", 0, 0)]
RUNNING = [(1, "running", 1, 1)]
REFIRED = [(2, "ready", 0, 0)]
"""The rolled-back job used id 1."""
NONE = []


@pytest.fixture
def stage(stage):
    stage.select("alter_queue('q', visibility_timeout => '5 h')", SAME)
    stage.conn.execute(
        "update pgq_sql.schedule"
        " set tick_at = now() + interval '1 h', due_at = now() + interval '1 h'"
    )
    return stage


first_callers = pytest.mark.parametrize(
    ("one", "final_jobs"), [(FIRE, READY), (CLAIM, RUNNING)], ids=["sweep", "claim"]
)
second_callers = pytest.mark.parametrize(
    ("other", "nothing"), [(FIRE, 0), (CLAIM, None)], ids=["sweep", "claim"]
)


@first_callers
@second_callers
def test_tick_fires_once_without_blocking(stage, one, final_jobs, other, nothing):
    stage.race(Race([], one, other, nothing, final_jobs, then={FIRE: 0}))


@first_callers
@second_callers
def test_rolled_back_tick_fires_again(stage, one, final_jobs, other, nothing):
    stage.race(Race([], one, other, nothing, REFIRED, commits=False, then={FIRE: 1}))
    assert stage.select(FIRE) == 0


@pytest.mark.parametrize("commits", [True, False])
def test_producer_of_the_same_dedup_key_does_not_block_a_claim(stage, commits):
    """Firing would wait for the producer, so the claim postpones the tick."""
    stage.conn.execute("update pgq_sql.schedule set dedup_key = 'k'")
    stage.select("enqueue('q')")
    holder = "enqueue('q', dedup_key => 'k')"
    # The rolled-back producer and the postponed tick each use up an id.
    fired = [(2 if commits else 4, "ready", 0, 0)]
    after = {"last_error is null from schedule": True, FIRE: int(not commits)}
    stage.race(Race([], holder, CLAIM, 1, [*RUNNING, *fired], commits=commits, then=after))


def test_claim_in_repeatable_read_does_not_fire_schedules(stage):
    old = "repeatable read"
    stage.race(Race([], "1", CLAIM, None, READY, then={FIRE: 1}, isolation=old))


@pytest.mark.parametrize(
    ("step", "fired"), [(SAME, 1), (PAYLOAD, 1), (TIMES, 0), (PAUSE, 0), (REMOVE, 0)]
)
@pytest.mark.parametrize("commits", [True, False])
def test_a_schedule_is_changed_before_its_tick(stage, step, fired, commits):
    """A sweep skips a schedule that is being changed. An identical definition takes no lock."""
    if step == SAME:
        stage.race(Race([], step, FIRE, 1, READY, commits=commits, then={FIRE: 0}))
        return
    after = fired if commits else 1
    race = Race([], step, FIRE, 0, READY if after else NONE, commits=commits, then={FIRE: after})
    stage.race(race)
    if after:
        assert stage.select("payload from job") == (7 if step == PAYLOAD and commits else {})


@pytest.mark.parametrize(
    ("step", "result"), [(PAYLOAD, True), (TIMES, True), (PAUSE, True), (REMOVE, True)]
)
@pytest.mark.parametrize("commits", [True, False])
def test_schedule_is_changed_while_it_fires(stage, step, result, commits):
    """The change waits for the sweep and neither repeats nor loses the tick."""
    after = 1 if step == PAYLOAD and not commits else 0
    final_jobs = READY if commits else REFIRED if after else NONE
    stage.race(
        Race([], FIRE, step, result, final_jobs, commits=commits, waits=True, then={FIRE: after})
    )


@pytest.mark.parametrize("commits", [True, False])
def test_only_one_concurrent_resume_returns_true(stage, commits):
    resume = "resume_schedule('s')"
    stage.race(Race([PAUSE], resume, resume, not commits, NONE, commits=commits, waits=True))


def test_unchanged_definition_does_not_wait_for_a_tick(stage):
    stage.race(Race([], FIRE, SAME, False, READY))


@pytest.mark.parametrize("commits", [True, False])
def test_two_sessions_create_the_same_schedule(stage, commits):
    """The workers of a deployment do this when they start together."""
    new = "schedule('new', 'q', every => '10000 days')"
    stage.race(Race([], new, new, True, NONE, commits=commits, waits=True))
    assert stage.select("count(*) from schedule where name = 'new'") == 1


def test_concurrent_sessions_fire_each_missed_tick_once(stage):
    """Sweeps and claims fire 600 ticks in small batches, in order within each schedule."""
    stage.select(REMOVE)
    stage.select(
        *(f"schedule('{name}', 'q', every => '1 min', misfire => 'all')" for name in "abcde")
    )
    sessions = [stage.session(FIRE) for _ in range(6)]

    def work(number):
        step = "count(*) from sweep(7)" if number % 2 else "count(*) from claim('q', 'w')"
        overdue = "exists (select from schedule where tick_at < _now() - interval '1 min')"
        while run_step(sessions[number], overdue):
            run_step(sessions[number], step)

    with ThreadPoolExecutor(len(sessions)) as threads:
        list(threads.map(work, range(len(sessions))))
    jobs = "select headers ->> 'schedule', headers ->> 'tick' from pgq_sql.job order by id"
    ticks = [(str(name), str(tick)) for name, tick in stage.conn.execute(jobs.encode())]
    assert len(set(ticks)) == len(ticks) >= 5 * 119
    for name in "abcde":
        own = [tick for schedule, tick in ticks if schedule == name]
        assert own == sorted(own)


@pytest.mark.parametrize("fire", [FIRE, CLAIM], ids=["sweep", "claim"])
def test_a_session_that_has_fired_no_tick_can_skip_one(stage, fire):
    stage.select("enqueue('q')", "job_id from claim('q', 'w')")
    stage.conn.execute("update pgq_sql.schedule set overlap = 'skip', last_job_id = 1")
    with stage.session(fire, reuse=False) as new:
        assert not run_step(new, fire)
    assert stage.select("last_skip_at is not null and last_error is null from schedule")


@pytest.mark.parametrize("replacement", [PAYLOAD, TIMES])
@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize(
    ("given", "change", "effect"),
    [
        ([], f"select {PAUSE}", "paused and tick_at = 'infinity' from schedule"),
        ([PAUSE], "select resume_schedule('s')", "not paused and isfinite(tick_at) from schedule"),
        ([], f"select {REMOVE}", "count(*) = 0 from schedule"),
        ([], "select run_schedule('s')", "last_job_id = 1 from schedule"),
        ([], "update schedules set paused = true", "tick_at = 'infinity' from schedule"),
        ([], "delete from schedules where name = 's'", "count(*) = 0 from schedule"),
        ([], "select schedule('s', 'q', cron => '@daily')", "cron = '@daily' from schedule"),
        (
            [],
            """select declare_schedules(
              'app', array['{"name": "s", "queue": "q", "cron": "@daily"}'::jsonb])""",
            "cron = '@daily' from schedule join declared_schedule using (changed_at)",
        ),
    ],
    ids=["pause", "resume", "unschedule", "run", "update", "delete", "schedule", "declare"],
)
def test_a_change_that_waits_for_a_replacement_takes_effect(
    stage, replacement, commits, given, change, effect
):
    stage.select(SAME, *given)
    first, second = stage.session(), stage.session()
    with ThreadPoolExecutor(1) as thread:
        with first.transaction(force_rollback=not commits):
            assert run_step(first, replacement) is True
            waiting = thread.submit(second.execute, change)
            wait_for_lock(stage.conn, second.info.backend_pid)
        assert waiting.result().rowcount == 1
    assert stage.select(effect) is True


def test_a_replacement_is_not_treated_as_an_edit_of_the_view(stage):
    """An edit that only changes misfire also removes the default window of skip."""
    call = "schedule('s', 'q', every => '10000 days', misfire => '{}', misfire_window => '2 min')"
    tick = stage.select("tick_at from schedule")
    stage.select(call.format("skip"), call.format("all"))
    assert stage.select("misfire_window = '2 min' from schedule") is True
    assert stage.select("tick_at from schedule") == tick
