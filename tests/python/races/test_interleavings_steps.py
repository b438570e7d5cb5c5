"""Races of signals with waits and with everything that moves a job, and of steps with leases.

Each race runs twice: its first transaction commits, or rolls back.
"""

from dataclasses import replace

import pytest

from harness.races.interleaving import Race, late

ENQUEUE = "job_id from enqueue('q')"
REPLACE = "outcome from enqueue('q', dedup_key => 'k', dedup_mode => 'replace')"
CLAIM = "job_id from claim('q', 'w')"
SWEEP = late("count(*) > 0 from sweep()")
SIGNAL = "signal(1, 'go', '1')"
SECOND_SIGNAL = "signal(1, 'go', '2')"
SAVE = "outcome from save_step(1, 1, 'step', '1')"
SAVE_AGAIN = "outcome from save_step(1, 1, 'step', '2')"
STEPS = "string_agg(concat_ws(' ', kind, outcome, value), ', ' order by kind) from get_steps(1)"


def wait(token: int, timeout: str = "1 day") -> str:
    return f"concat_ws(' ', outcome, value) from wait_for(1, {token}, 'go', '{timeout}')"


RUNS = [ENQUEUE, CLAIM]
WAITS = [*RUNS, wait(1)]
REPLAYS = [*WAITS, "promote(1)", CLAIM]
DUE = [*RUNS, wait(1, "1 hour")]
OVERDUE = [*DUE, late(CLAIM)]
DEAD = [*WAITS, "dead_letter_job(1, 'stopped')"]
SUSPENDED = [*WAITS, "suspend(1)"]

RUNNING = [(1, "running", 1, 1)]
RESUMED = [(1, "running", 1, 2)]
SECOND_ATTEMPT = [(1, "running", 2, 2)]
WAITING = [(1, "scheduled", 0, 1)]

GETS_SIGNAL = {CLAIM: 1, wait(2): "signalled 1"}
STILL_WAITS = {CLAIM: None, STEPS: "wait waiting"}


def both(race: Race, **after_rollback: object) -> list[Race]:
    """Returns a race, and the same with a rollback and the expectations that then differ."""
    return [race, replace(race, commits=False, **after_rollback)]  # type: ignore[arg-type]


def against_signal(
    given: list[str], other: str, outcomes: tuple[object, object], then: dict[str, object]
) -> list[Race]:
    """Returns the races of a signal with a call that leaves the job waiting and makes no claim.

    `outcomes` has the results of the signal and the call. `then` makes the job claimable.
    """
    delivered = then | GETS_SIGNAL
    return [
        *both(
            Race(given, SIGNAL, other, outcomes[1], RESUMED, waits=True, then=delivered),
            final_jobs=WAITING,
            then=then | STILL_WAITS,
        ),
        *both(
            Race(given, other, SIGNAL, outcomes[0], RESUMED, waits=True, then=delivered),
            then={other: outcomes[1]} | delivered,
        ),
    ]


WAIT_RACES = [
    *both(
        Race(RUNS, SIGNAL, wait(1), "signalled 1", RUNNING, waits=True),
        expected="waiting",
        final_jobs=WAITING,
        then=STILL_WAITS,
    ),
    *both(
        Race(RUNS, wait(1), SIGNAL, "delivered", RESUMED, waits=True, then=GETS_SIGNAL),
        expected="stored",
        final_jobs=RUNNING,
        then={wait(1): "signalled 1"},
    ),
    *both(
        Race(REPLAYS, SIGNAL, wait(2), "signalled 1", RESUMED, waits=True),
        expected="waiting",
        final_jobs=[(1, "scheduled", 0, 2)],
    ),
    *both(
        Race(
            [*RUNS, SIGNAL],
            wait(1),
            "outcome from wait_for(1, 1, 'other', '0', signal => 'go')",
            "timed out",
            RUNNING,
            waits=True,
        ),
        expected="signalled",
    ),
]

TIMEOUT_RACES = [
    *both(
        Race(OVERDUE, late(SIGNAL), late(wait(2)), "signalled 1", RESUMED, waits=True),
        expected="timed out",
    ),
    *both(
        Race(
            OVERDUE,
            late(wait(2)),
            late(SIGNAL),
            "stored",
            RESUMED,
            waits=True,
            then={late(wait(2)): "timed out", STEPS: "signal stored 1, wait timed out"},
        ),
        expected="delivered",
        then={late(wait(2)): "signalled 1"},
    ),
]

CLAIM_RACES = [
    *both(
        Race(
            DUE,
            late(SIGNAL),
            late(CLAIM),
            None,
            RESUMED,
            then={late(CLAIM): 1, late(wait(2)): "signalled 1"},
        ),
        then={late(CLAIM): 1, late(wait(2)): "timed out"},
    ),
    *both(
        Race(
            DUE,
            late(CLAIM),
            late(SIGNAL),
            "delivered",
            RESUMED,
            waits=True,
            then={late(CLAIM): None, late(wait(2)): "signalled 1"},
        ),
        then={late(CLAIM): 1, late(wait(2)): "signalled 1"},
    ),
]

LEASE_RACES = [
    *both(
        Race(
            RUNS,
            SIGNAL,
            SWEEP,
            True,
            SECOND_ATTEMPT,
            then={
                "worker from job": "w",
                SWEEP: True,
                late(CLAIM): 1,
                late(wait(2, "0")): "signalled 1",
            },
        ),
        then={SWEEP: True, late(CLAIM): 1, late(wait(2, "0")): "timed out"},
    ),
    *both(
        Race(
            REPLAYS,
            SWEEP,
            late(SIGNAL),
            "delivered",
            [(1, "running", 2, 3)],
            waits=True,
            then={SWEEP: True, late(CLAIM): 1, late(wait(3)): "signalled 1"},
        )
    ),
    *both(Race(RUNS, SIGNAL, "outcome from heartbeat(1, 1)", "extended", RUNNING)),
    *both(Race(RUNS, "heartbeat(1, 1)", SIGNAL, "stored", RUNNING)),
    *both(Race(REPLAYS, SIGNAL, "outcome from heartbeat_many('{1}', '{2}')", "extended", RESUMED)),
    *both(Race(RUNS, SIGNAL, SAVE, "saved", RUNNING)),
    *both(Race(RUNS, SAVE, SIGNAL, "stored", RUNNING)),
]

END_RACES = [
    race
    for given, end, outcome, live, after_rollback in [
        (RUNS, "ack(1, 1)", "acked", "stored", RUNNING),
        (WAITS, "cancel(1)", "cancelled", "delivered", [(1, "ready", 0, 1)]),
    ]
    for race in [
        *both(Race(given, SIGNAL, end, outcome, [], waits=True, then={STEPS: None})),
        *both(
            Race(given, end, SIGNAL, "gone", [], waits=True),
            expected=live,
            final_jobs=after_rollback,
        ),
    ]
]

REDRIVE = "count(*) from redrive('{1}')"
DIE = "dead_letter(1, 1, 'failed')"
DEATH_RACES = [
    *both(
        Race(RUNS, SIGNAL, DIE, "dead", RESUMED, waits=True, then={REDRIVE: 1} | GETS_SIGNAL),
        then={REDRIVE: 1, CLAIM: 1, wait(2, "0"): "timed out"},
    ),
    *both(
        Race(RUNS, DIE, SIGNAL, "stored", RESUMED, waits=True, then={REDRIVE: 1} | GETS_SIGNAL),
        final_jobs=RUNNING,
        then={wait(1): "signalled 1"},
    ),
    *both(
        Race(DEAD, SIGNAL, REDRIVE, 1, RESUMED, waits=True, then=GETS_SIGNAL),
        final_jobs=[(1, "scheduled", 0, 2)],
        then={CLAIM: 1, wait(2): "waiting"},
    ),
    *both(
        Race(DEAD, REDRIVE, SIGNAL, "delivered", RESUMED, waits=True, then=GETS_SIGNAL),
        expected="stored",
        then={REDRIVE: 1} | GETS_SIGNAL,
    ),
]

REPLACEMENT_RACES = [
    *both(
        Race(
            [REPLACE],
            SIGNAL,
            REPLACE,
            "replaced",
            RUNNING,
            waits=True,
            then={CLAIM: 1, STEPS: "signal stored 1"},
        ),
        then={CLAIM: 1, STEPS: None},
    ),
    *both(
        Race(
            [REPLACE],
            REPLACE,
            SIGNAL,
            "stored",
            RUNNING,
            waits=True,
            then={CLAIM: 1, wait(1): "signalled 1"},
        )
    ),
]

CONTROL_RACES = [
    *against_signal(WAITS, "suspend(1)", ("delivered", "suspended"), {"resume(1)": "resumed"}),
    *against_signal(SUSPENDED, "resume(1)", ("delivered", "resumed"), {}),
    *against_signal(WAITS, "reprioritize(1, 5)", ("delivered", "reprioritized"), {}),
]

SIGNAL_RACES = [
    *both(
        Race(WAITS, SIGNAL, SECOND_SIGNAL, "duplicate", RESUMED, waits=True, then=GETS_SIGNAL),
        expected="delivered",
        then={CLAIM: 1, wait(2): "signalled 2"},
    ),
    *both(
        Race(WAITS, "signal(1, 'other')", SIGNAL, "delivered", RESUMED, then=GETS_SIGNAL),
    ),
    *both(
        Race(WAITS, SIGNAL, "signal(1, 'other')", "stored", RESUMED, then=GETS_SIGNAL),
        final_jobs=WAITING,
        then={CLAIM: None},
    ),
]

SAVE_IN_SECOND_ATTEMPT = late("value from save_step(1, 2, 'step', '2')")
STEP_RACES = [
    *both(
        Race(RUNS, SAVE, SAVE_AGAIN, "existing", RUNNING, waits=True, then={STEPS: "step saved 1"}),
        expected="saved",
        then={STEPS: "step saved 2"},
    ),
    *both(
        Race(
            RUNS,
            SAVE,
            late("count(*) from sweep(), claim('q', 'w')"),
            0,
            SECOND_ATTEMPT,
            then={SWEEP: True, late(CLAIM): 1, SAVE_IN_SECOND_ATTEMPT: 1},
        ),
        then={SWEEP: True, late(CLAIM): 1, SAVE_IN_SECOND_ATTEMPT: 2},
    ),
    *both(
        Race(RUNS, SWEEP, SAVE, "lost", [(1, "ready", 1, 1)], waits=True, then={STEPS: None}),
        expected="saved",
        then={STEPS: "step saved 1"},
    ),
    *both(
        Race([*RUNS, SWEEP], late(CLAIM), SAVE, "lost", SECOND_ATTEMPT, then={STEPS: None}),
        final_jobs=[(1, "ready", 1, 1)],
    ),
    *both(Race(RUNS, SAVE, "cancel(1)", "cancelled", [], waits=True, then={STEPS: None})),
    *both(
        Race(RUNS, "cancel(1)", SAVE, "gone", [], waits=True), expected="saved", final_jobs=RUNNING
    ),
    *both(Race(RUNS, SAVE, "outcome from heartbeat(1, 1)", "extended", RUNNING)),
]


@pytest.mark.parametrize(
    "race",
    [
        *WAIT_RACES,
        *TIMEOUT_RACES,
        *CLAIM_RACES,
        *LEASE_RACES,
        *END_RACES,
        *DEATH_RACES,
        *REPLACEMENT_RACES,
        *CONTROL_RACES,
        *SIGNAL_RACES,
        *STEP_RACES,
    ],
    ids=str,
)
def test_races_of_steps_and_signals(stage, race):
    stage.race(race)


FAIL = "outcome from fail_step(1, 1, 'step', 1)"
REOPEN = "reopen_step(1, 'step')"
FAILURES = "count(*) from get_step_failures(1)"


@pytest.mark.parametrize(
    "step",
    ["begin_step(1, 1)", FAIL, "outcome from wait_for_children(1, 1)", "rerun_for_children(1, 1)"],
    ids=["begin_step", "fail_step", "wait_for_children", "rerun_for_children"],
)
def test_a_call_loses_to_the_sweep_that_recovers_its_job(stage, step):
    final_jobs = [(1, "ready", 1, 1)]
    stage.race(Race(RUNS, SWEEP, step, "lost", final_jobs, waits=True, then={FAILURES: 0}))


@pytest.mark.parametrize(
    ("step", "outcome"),
    [("outcome from wait_for_children(1, 1)", "waiting"), ("rerun_for_children(1, 1)", "acked")],
    ids=["wait_for_children", "rerun_for_children"],
)
def test_a_parent_waits_for_a_child_that_is_being_added(stage, step, outcome):
    child, final_jobs = "enqueue('q', parent_id => 1)", [(1, "waiting", 0, 1), (2, "ready", 0, 0)]
    stage.race(Race(RUNS, child, step, outcome, final_jobs, waits=True))


@pytest.mark.parametrize(
    "race",
    [
        *both(
            Race(
                [*RUNS, FAIL, "release(1, 1)"],
                CLAIM,
                REOPEN,
                "running",
                RESUMED,
                waits=True,
                then={FAILURES: 1},
            ),
            expected="reopened",
            final_jobs=[(1, "ready", 0, 1)],
            then={FAILURES: 0},
        ),
        *both(
            Race([*RUNS, FAIL, DIE], "discard_dead(array[1])", REOPEN, "gone", [], waits=True),
            expected="reopened",
            final_jobs=[(1, "dead", 1, 1)],
        ),
        Race(
            [*RUNS, FAIL, "begin_step(1, 1)", DIE],
            REDRIVE,
            REOPEN,
            "reopened",
            [(1, "ready", 0, 1)],
            waits=True,
            then={FAILURES: 0},
        ),
    ],
    ids=str,
)
def test_races_of_reopen_step(stage, race):
    stage.race(race)


@pytest.mark.parametrize("isolation", ["repeatable read", "serializable"])
@pytest.mark.parametrize(
    "race",
    [
        *both(
            Race(
                RUNS,
                wait(1),
                SIGNAL,
                "40001",
                RESUMED,
                waits=True,
                then={SIGNAL: "delivered"} | GETS_SIGNAL,
            ),
            expected="stored",
            final_jobs=RUNNING,
            then={wait(1): "signalled 1"},
        ),
        *both(
            Race(WAITS, SIGNAL, SECOND_SIGNAL, "40001", RESUMED, waits=True, then=GETS_SIGNAL),
            expected="delivered",
            then={CLAIM: 1, wait(2): "signalled 2"},
        ),
        *both(Race(RUNS, SAVE, SAVE_AGAIN, "40001", RUNNING, waits=True), expected="saved"),
        *both(Race(RUNS, SIGNAL, wait(1), "25001", RUNNING)),
    ],
    ids=str,
)
def test_races_above_read_committed(stage, race, isolation):
    stage.race(replace(race, isolation=isolation))
