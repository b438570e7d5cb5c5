"""Races between producers and sweeps during a dedup window and after it ends."""

import pytest

from harness.races.interleaving import Race, late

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
NONE = []

held = [THROTTLE.replace("'2'", "'1'")]
running = [*held, CLAIM]
done = [*running, ACK]


@pytest.mark.parametrize("isolation", ["read committed", "repeatable read"])
@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("step", [THROTTLE, REPLACE, PLAIN])
def test_second_producer_waits_for_the_one_that_opens_a_window(stage, step, commits, isolation):
    expected = "inserted"
    if commits:
        expected = "replaced" if step == REPLACE else "existing"
        expected = expected if isolation == "read committed" else "40001"
    final_jobs = READY if commits else SECOND
    stage.race(
        Race(
            [],
            held[0],
            step,
            expected,
            final_jobs,
            commits=commits,
            waits=True,
            isolation=isolation,
        )
    )


@pytest.mark.parametrize("isolation", ["read committed", "repeatable read"])
@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("step", [THROTTLE, PLAIN])
def test_second_producer_waits_for_the_one_that_reopens_a_window(stage, step, commits, isolation):
    expected = "inserted"
    if commits:
        expected = "existing" if isolation == "read committed" else "40001"
    stage.race(
        Race(
            done,
            late(THROTTLE),
            late(step),
            expected,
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
        # The key stays reserved for the whole window, whatever happens to its job.
        Race(running, ACK, THROTTLE, "existing", NONE),
        Race(running, ACK, THROTTLE, "existing", RUNNING, commits=False),
        Race(running, "retry(1, 1)", THROTTLE, "existing", [(1, "ready", 1, 1)]),
        Race(running, THROTTLE, ACK, "acked", NONE),
        Race(running, REPLACE, ACK, "acked", NONE, then={KEYS: 1}),
        Race(done, REPLACE, THROTTLE, "existing", NONE),
        # Replacing a claimed job inserts no successor during the window.
        Race(held, CLAIM, REPLACE, "existing", RUNNING, waits=True),
        Race(held, CLAIM, REPLACE, "replaced", READY, commits=False, waits=True),
        Race(held, REPLACE, CLAIM, None, READY, then={PAYLOAD: 2}),
        # Debouncing never loses a job.
        Race([DEBOUNCE], DEBOUNCE, DEBOUNCE, "replaced", [(1, "scheduled", 0, 0)], waits=True),
        Race(
            [DEBOUNCE],
            late(CLAIM),
            DEBOUNCE,
            "inserted",
            [*RUNNING, (2, "waiting", 0, 0)],
            waits=True,
        ),
        # Sweeps skip locked keys and keep the ones in use.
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
def test_within_a_window_and_at_its_end(stage, race):
    stage.race(race)


def test_concurrent_sweeps_purge_disjoint_windows(stage):
    """A sweep also does not wait for another that is deleting old watermarks."""
    stage.select(*(f"enqueue('q', dedup_key => '{key}', dedup_for => '1 hour')" for key in "abc"))
    stage.select("count(*) from claim('q', 'w', 3)", "count(*) from ack_many('{1,2,3}', '{1,1,1}')")
    one = late("count from sweep(1) where task = 'purged'")
    assert stage.select(one) == 1
    stage.conn.execute("update mark set made_at = made_at - interval '1 hour'")
    stage.race(Race([], one, late(PURGED), 1, NONE))
    assert stage.select(KEYS) == 0
