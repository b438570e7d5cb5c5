"""Races between calls that use a queue and calls that alter, pause or drop it."""

from dataclasses import replace

import pytest

from harness.races.interleaving import Race, run_step

CLAIM = "job_id from claim('q', 'w')"
LEASE = "extract(epoch from lease_until - observed_at)::int from claim('q', 'w')"
ENQUEUE = "job_id from enqueue('q')"
ALTER = "alter_queue('q', visibility_timeout => '50 s')"
OTHER = "alter_queue('q', max_attempts => 9)"
PAUSE = "pause_queue('q')"
RESUME = "resume_queue('q')"
DROP = "drop_queue('q')"
FORCE = "drop_queue('q', true)"
CREATE = "create_queue('q')"
DROPPED = "count from sweep() where task = 'dropped'"

READY = [(1, "ready", 0, 0)]
RUNNING = [(1, "running", 1, 1)]
DEAD = [(1, "dead", 0, 0)]
NONE = []
waiting = [ENQUEUE]
claimed = [ENQUEUE, CLAIM]


@pytest.mark.parametrize("isolation", ["read committed", "repeatable read"])
@pytest.mark.parametrize(
    "race",
    [
        # A job keeps the settings that it was enqueued under.
        Race(waiting, ALTER, LEASE, 30, RUNNING),
        Race(waiting, ALTER, LEASE, 30, RUNNING, commits=False),
        Race(waiting, CLAIM, ALTER, True, RUNNING),
        Race(waiting, CLAIM, ALTER, True, READY, commits=False),
        Race([], ALTER, ENQUEUE, 1, RUNNING, then={LEASE: 30}),
        Race([], ENQUEUE, ALTER, True, RUNNING, then={LEASE: 30}),
        Race(claimed, ALTER, "ack(1, 1)", "acked", NONE),
        Race(claimed, "ack(1, 1)", ALTER, True, NONE),
        # A pause affects claims only after it commits.
        Race(waiting, PAUSE, CLAIM, 1, RUNNING),
        Race(waiting, PAUSE, CLAIM, 1, RUNNING, commits=False),
        Race(waiting, CLAIM, PAUSE, True, RUNNING),
        Race(waiting, CLAIM, PAUSE, True, READY, commits=False, then={CLAIM: None}),
        Race([], PAUSE, ENQUEUE, 1, READY, then={CLAIM: None}),
        Race([*waiting, PAUSE], RESUME, CLAIM, None, RUNNING, then={CLAIM: 1}),
        Race([*waiting, PAUSE], RESUME, CLAIM, None, READY, commits=False, then={CLAIM: None}),
    ],
    ids=str,
)
def test_job_calls_and_queue_changes_do_not_block_each_other(stage, race, isolation):
    stage.race(replace(race, isolation=isolation))


SETTINGS = "array[max_attempts, extract(epoch from visibility_timeout)::int] from queues"
PAUSED = "paused from queues"


@pytest.mark.parametrize(
    ("one", "commits", "other", "expected", "settings", "paused"),
    [
        (ALTER, True, OTHER, True, [9, 50], False),
        (ALTER, False, OTHER, True, [9, 30], False),
        (ALTER, True, ALTER, False, [25, 50], False),
        (ALTER, False, ALTER, True, [25, 50], False),
        (ALTER, True, PAUSE, True, [25, 50], True),
        (ALTER, False, PAUSE, True, [25, 30], True),
        (PAUSE, True, ALTER, True, [25, 50], True),
        (PAUSE, False, ALTER, True, [25, 50], False),
        (PAUSE, True, PAUSE, False, [25, 30], True),
        (PAUSE, False, PAUSE, True, [25, 30], True),
        (PAUSE, True, RESUME, True, [25, 30], False),
        (PAUSE, False, RESUME, False, [25, 30], False),
        (DROP, True, ALTER, "JQ001", None, None),
        (DROP, False, ALTER, True, [25, 50], False),
        (DROP, True, PAUSE, "JQ001", None, None),
        (DROP, True, DROP, "JQ001", None, None),
        (DROP, False, DROP, 0, None, None),
        (ALTER, True, DROP, 0, None, None),
        (ALTER, False, DROP, 0, None, None),
        ("create_queue('r')", True, "create_queue('r')", False, [25, 30], False),
    ],
)
def test_queue_changes_are_serialized(stage, one, commits, other, expected, settings, paused):
    after = {SETTINGS: settings, PAUSED: paused}
    stage.race(Race([], one, other, expected, NONE, commits=commits, waits=True, then=after))


@pytest.mark.parametrize(
    ("one", "other"),
    [(ALTER, OTHER), (ALTER, PAUSE), (PAUSE, ALTER), (DROP, ALTER)],
)
@pytest.mark.parametrize("commits", [True, False])
def test_queue_change_from_a_stale_snapshot_fails(stage, one, other, commits):
    expected = "40001" if commits else True
    stage.race(
        Race(
            [], one, other, expected, NONE, commits=commits, waits=True, isolation="repeatable read"
        )
    )


@pytest.mark.parametrize(
    "step",
    [
        DROP,
        "alter_queue('q', dead_letter_queue => 'r')",
        "create_queue('s', dead_letter_queue => 'r')",
        "grant_access('pg_monitor', 'observer')",
        "revoke_access('pg_monitor', 'observer')",
    ],
)
@pytest.mark.parametrize("isolation", ["repeatable read", "serializable"])
def test_dead_letter_and_grant_changes_require_read_committed(stage, step, isolation):
    """An old snapshot could miss a dropped dead-letter queue, a cycle or a revoked grant."""
    stage.select("create_queue('r')")
    assert run_step(stage.session(isolation=isolation), step) == "25001"


@pytest.mark.parametrize(
    "race",
    [
        Race([], ENQUEUE, DROP, 0, DEAD, then={DROPPED: 1, "redrive(array[1])": "JQ001"}),
        Race([], ENQUEUE, DROP, 0, NONE, commits=False, then={DROPPED: 0}),
        Race([], ENQUEUE, FORCE, 0, DEAD, then={DROPPED: 1, CREATE: True, CLAIM: None}),
        Race([], DROP, ENQUEUE, 1, DEAD, then={DROPPED: 1, ENQUEUE: "JQ001"}),
        Race([], DROP, ENQUEUE, 1, READY, commits=False, then={DROPPED: 0}),
        Race(waiting, CLAIM, DROP, "JQ004", RUNNING),
        Race(waiting, CLAIM, FORCE, 1, NONE, waits=True, then={"ack(1, 1)": "gone"}),
        Race(waiting, CLAIM, FORCE, 1, NONE, commits=False, waits=True),
        Race(waiting, FORCE, CLAIM, None, NONE, then={CLAIM: "JQ001"}),
        Race(waiting, FORCE, CLAIM, None, RUNNING, commits=False, then={CLAIM: 1}),
        Race(claimed, "ack(1, 1)", FORCE, 0, NONE, waits=True),
        Race(claimed, "ack(1, 1)", FORCE, 1, NONE, commits=False, waits=True),
        Race(claimed, FORCE, "ack(1, 1)", "gone", NONE, waits=True),
        Race(claimed, FORCE, "ack(1, 1)", "acked", NONE, commits=False, waits=True),
        Race(claimed, FORCE, "retry(1, 1)", "gone", NONE, waits=True),
        Race(claimed, "retry(1, 1, null, '0')", FORCE, 1, NONE, waits=True),
        Race(waiting, FORCE, "suspend(1)", "gone", NONE, waits=True),
        Race(waiting, FORCE, "reprioritize(1, 5)", "gone", NONE, waits=True),
        Race(waiting, "reprioritize(1, 5)", FORCE, 1, NONE, waits=True, then={DROPPED: 0}),
        Race(waiting, FORCE, "purge_queue('q')", 0, NONE, waits=True),
        Race(waiting, "purge_queue('q')", FORCE, 0, NONE, waits=True),
    ],
    ids=str,
)
def test_a_dropped_queue_leaves_no_job_behind(stage, race):
    stage.race(race)


def test_job_redriven_during_a_drop_is_dead_lettered_again(stage):
    given = [*claimed, "dead_letter(1, 1)"]
    final_jobs = [(1, "dead", 0, 1)]
    stage.race(Race(given, "redrive(array[1])", FORCE, 0, final_jobs, then={DROPPED: 1}))
    assert stage.select("discard_dead(queue => 'q')") == 1


def test_late_job_of_a_dropped_queue_does_not_enter_the_recreated_queue(stage):
    producer = stage.session()
    with producer.transaction():
        assert run_step(producer, "job_id from enqueue('q', priority => 7)") == 1
        assert stage.select(DROP, CREATE) is True
        assert stage.select(ENQUEUE) == 2
    assert stage.select("array_agg(job_id) from claim('q', 'w', 9)") == [2]
    assert stage.select(DROPPED) == 1
    assert stage.job_states() == [(1, "dead", 0, 0), (2, "running", 1, 1)]


def test_a_snapshot_from_before_the_drop_still_enqueues(stage):
    producer = stage.session(isolation="repeatable read")
    with producer.transaction():
        assert run_step(producer, "count(*) from queues") == 1
        assert stage.select(DROP) == 0
        assert run_step(producer, ENQUEUE) == 1
    assert stage.select(DROPPED) == 1
    assert stage.job_states() == DEAD


def test_sweep_skips_a_locked_job_of_a_dropped_queue(stage):
    producer = stage.session()
    with producer.transaction():
        assert run_step(producer, ENQUEUE) == 1
        assert stage.select(DROP) == 0
    stage.race(Race([], "cancel(1)", DROPPED, 0, DEAD, commits=False, then={DROPPED: 1}))
