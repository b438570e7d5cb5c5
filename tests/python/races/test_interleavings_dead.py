"""Concurrent calls redrive or discard each dead job and dead letter exactly once."""

import pytest

from harness.races.interleaving import Race, late

CLAIM = "job_id from claim('q', 'w', 2)"
IDS = "array_agg(job_id order by job_id) from redrive(array[1, 2])"
REVERSED_IDS = "array_agg(job_id order by job_id) from redrive(array[2, 1])"
ONE = "array_agg(job_id) from redrive(array[2])"
QUEUE = "array_agg(job_id order by job_id) from redrive(queue => 'q')"
FIRST = "array_agg(job_id) from redrive(queue => 'q', n => 1)"
DISCARD = "discard_dead(array[1, 2])"
DISCARD_QUEUE = "discard_dead(queue => 'q')"
PURGE_DEAD = late("count from sweep() where task = 'purged'")

DEAD = [(1, "dead", 1, 1), (2, "dead", 1, 1)]
REDRIVEN = [(1, "ready", 0, 1), (2, "ready", 0, 1)]
NONE = []

dead = [
    "alter_queue('q', keep_dead => '1 hour')",
    "enqueue_many('q', array['1', '2']::jsonb[])",
    "claim('q', 'w', 2)",
    "dead_letter(1, 1)",
    "dead_letter(2, 1)",
]


@pytest.mark.parametrize(
    "race",
    [
        Race(dead, IDS, IDS, "JQ003", REDRIVEN, waits=True),
        Race(dead, IDS, IDS, [1, 2], REDRIVEN, commits=False, waits=True),
        Race(dead, IDS, REVERSED_IDS, "JQ003", REDRIVEN, waits=True),
        Race(dead, IDS, REVERSED_IDS, [1, 2], REDRIVEN, commits=False, waits=True),
        # A redrive by ids is atomic, so job 1 stays dead.
        Race(dead, ONE, IDS, "JQ003", [DEAD[0], REDRIVEN[1]], waits=True),
        Race(dead, ONE, IDS, [1, 2], REDRIVEN, commits=False, waits=True),
        Race(dead, IDS, ONE, "JQ003", REDRIVEN, waits=True),
        Race(dead, QUEUE, QUEUE, None, REDRIVEN, then={QUEUE: None}),
        Race(dead, QUEUE, QUEUE, None, REDRIVEN, commits=False, then={QUEUE: [1, 2]}),
        Race(dead, FIRST, QUEUE, [2], REDRIVEN),
        Race(dead, FIRST, QUEUE, [2], [DEAD[0], REDRIVEN[1]], commits=False),
        Race(dead, FIRST, FIRST, [2], REDRIVEN),
        Race(dead, QUEUE, IDS, "JQ003", REDRIVEN, waits=True),
        Race(dead, QUEUE, IDS, [1, 2], REDRIVEN, commits=False, waits=True),
        Race(dead, IDS, QUEUE, None, REDRIVEN),
        Race(dead, IDS, IDS, "40001", REDRIVEN, waits=True, isolation="repeatable read"),
        Race(dead, IDS, DISCARD, "JQ003", REDRIVEN, waits=True),
        Race(dead, IDS, DISCARD, 2, NONE, commits=False, waits=True),
        Race(dead, DISCARD, IDS, "JQ003", NONE, waits=True),
        Race(dead, DISCARD, IDS, [1, 2], REDRIVEN, commits=False, waits=True),
        Race(dead, QUEUE, DISCARD_QUEUE, 0, REDRIVEN),
        Race(dead, QUEUE, DISCARD_QUEUE, 0, DEAD, commits=False),
        Race(dead, DISCARD_QUEUE, QUEUE, None, NONE),
        Race(dead, FIRST, DISCARD_QUEUE, 1, [REDRIVEN[0]]),
        Race(dead, DISCARD, DISCARD, "JQ003", NONE, waits=True),
        Race(dead, DISCARD, DISCARD, 2, NONE, commits=False, waits=True),
        Race(
            dead,
            "count(*) from redrive(array[1, 2], dry_run => true)",
            IDS,
            [1, 2],
            REDRIVEN,
            waits=True,
        ),
        Race(dead, QUEUE, PURGE_DEAD, 0, REDRIVEN),
        Race(dead, QUEUE, PURGE_DEAD, 0, NONE, commits=False, then={PURGE_DEAD: 2}),
        Race(dead, PURGE_DEAD, IDS, "JQ003", NONE, waits=True),
        Race(dead, PURGE_DEAD, IDS, [1, 2], REDRIVEN, commits=False, waits=True),
        Race(dead, PURGE_DEAD, QUEUE, None, NONE),
    ],
    ids=str,
)
def test_dead_job_is_redriven_or_discarded_once(stage, race):
    stage.race(race)
    if race.final_jobs == REDRIVEN:
        # A token from before the job was dead-lettered stays invalid.
        assert stage.select(CLAIM) == 1
        assert stage.select("ack(1, 1)") == "lost"
        assert stage.select("ack(1, 2)") == "acked"


LETTERS = "array_agg(letter_id order by letter_id) from redrive_queue('letters')"
LETTER = "array_agg(letter_id) from redrive_queue('letters', 1)"
CLAIM_LETTER = "job_id from claim('letters', 'w')"

sent = [
    "create_queue('letters', keep_done => '0')",
    "alter_queue('q', dead_letter_queue => 'letters')",
    *dead,
]


def ready(*ids):
    return [(job_id, "ready", 0, 0) for job_id in ids]


def replayed(*ids, state="ready"):
    """A replayed job has its old id, and a token above that of its last lease."""
    return [(job_id, state, 0, 1 << 20) for job_id in ids]


@pytest.mark.parametrize(
    "race",
    [
        Race(sent, LETTERS, LETTERS, None, replayed(1, 2), then={LETTERS: None}),
        Race(sent, LETTERS, LETTERS, None, replayed(1, 2), commits=False, then={LETTERS: [3, 4]}),
        Race(sent, LETTER, LETTERS, [4], replayed(1, 2)),
        Race(sent, LETTER, LETTERS, [4], replayed(2) + ready(3), commits=False),
        Race(sent, LETTERS, CLAIM_LETTER, None, replayed(1, 2)),
        Race(sent, LETTERS, CLAIM_LETTER, None, ready(3, 4), commits=False),
        Race(sent, CLAIM_LETTER, LETTERS, [4], [*replayed(2), (3, "running", 1, 1)]),
        Race(sent, CLAIM_LETTER, LETTERS, [4], replayed(2) + ready(3), commits=False),
        Race(sent, LETTERS, "cancel(3)", "gone", replayed(1, 2), waits=True),
        Race(sent, LETTERS, "cancel(3)", "cancelled", ready(4), commits=False, waits=True),
        Race(sent, "cancel(3)", LETTERS, [4], replayed(2)),
        Race(sent, "cancel(3)", LETTERS, [4], replayed(2) + ready(3), commits=False),
        Race(
            sent,
            LETTERS,
            "drop_queue('q')",
            0,
            replayed(1, 2, state="dead"),
            then={"count from sweep() where task = 'dropped'": 2},
        ),
        Race(
            sent,
            "drop_queue('q')",
            LETTERS,
            [3, 4],
            replayed(1, 2, state="dead"),
            then={"count from sweep() where task = 'dropped'": 2},
        ),
    ],
    ids=str,
)
def test_dead_letter_is_redriven_once(stage, race):
    stage.race(race)
    payloads = stage.conn.execute(
        "select coalesce(payload -> 'payload', payload) as n from all_jobs"
        " where coalesce(payload -> 'payload', payload) is not null order by 1"
    ).fetchall()
    left = [(1,), (2,)] if len(race.final_jobs) == 2 else [(2,)]
    assert payloads == left


DEAD_LETTER = "dead_letter(1, 1)"
running = ["create_queue('letters', keep_done => '0')", "enqueue('q')", "claim('q', 'w')"]
SET_DLQ = "alter_queue('q', dead_letter_queue => 'letters')"
RESET_DLQ = "alter_queue('q', reset => '{dead_letter_queue}')"
DROP_DLQ = "drop_queue('letters')"


@pytest.mark.parametrize(
    "race",
    [
        Race(running, SET_DLQ, DEAD_LETTER, "dead", [(1, "dead", 1, 1)]),
        Race(running, DEAD_LETTER, SET_DLQ, True, [(1, "dead", 1, 1)]),
        Race([*running, SET_DLQ], RESET_DLQ, DEAD_LETTER, "dead", [(2, "ready", 0, 0)]),
        Race([*running, SET_DLQ], DEAD_LETTER, RESET_DLQ, True, [(2, "ready", 0, 0)]),
        Race(
            [*running, SET_DLQ], DEAD_LETTER, RESET_DLQ, True, [(1, "running", 1, 1)], commits=False
        ),
    ],
    ids=str,
)
def test_dead_letter_races_with_a_change_of_dead_letter_queue(stage, race):
    stage.race(race)


def test_dead_letter_survives_a_concurrent_drop_of_its_queue(stage):
    """The letter commits after the drop, so a sweep moves it to dead_jobs."""
    stage.select(*running, SET_DLQ)
    sender = stage.session()
    with sender.transaction():
        assert sender.execute(f"select {DEAD_LETTER}".encode()).fetchone() == ("dead",)
        assert stage.select(RESET_DLQ) is True
        assert stage.select(DROP_DLQ) == 0
    assert stage.select("count from sweep() where task = 'dropped'") == 1
    assert stage.job_states() == [(2, "dead", 0, 0)]
    assert stage.select("reason || (payload ->> 'job_id') from dead_jobs") == "queue dropped1"


DLQ_COUNT = "count(*) from queues where queue = 'letters'"
DLQ_USERS = "count(*) from queues where dead_letter_queue = 'letters'"


@pytest.mark.parametrize(
    "race",
    [
        Race(
            running,
            SET_DLQ,
            DROP_DLQ,
            "JQ004",
            [(1, "running", 1, 1)],
            waits=True,
            then={DLQ_COUNT: 1, DLQ_USERS: 1},
        ),
        Race(
            running,
            SET_DLQ,
            DROP_DLQ,
            0,
            [(1, "running", 1, 1)],
            commits=False,
            waits=True,
            then={DLQ_COUNT: 0, DLQ_USERS: 0},
        ),
        Race(
            running,
            DROP_DLQ,
            SET_DLQ,
            "JQ001",
            [(1, "running", 1, 1)],
            waits=True,
            then={DLQ_COUNT: 0, DLQ_USERS: 0},
        ),
        Race(
            running,
            DROP_DLQ,
            SET_DLQ,
            True,
            [(1, "running", 1, 1)],
            commits=False,
            waits=True,
            then={DLQ_COUNT: 1, DLQ_USERS: 1},
        ),
        Race(
            [*running, SET_DLQ],
            RESET_DLQ,
            DROP_DLQ,
            0,
            [(1, "running", 1, 1)],
            waits=True,
            then={DLQ_COUNT: 0, DLQ_USERS: 0},
        ),
        Race(
            [*running, SET_DLQ],
            RESET_DLQ,
            DROP_DLQ,
            "JQ004",
            [(1, "running", 1, 1)],
            commits=False,
            waits=True,
            then={DLQ_COUNT: 1, DLQ_USERS: 1},
        ),
        Race(
            running,
            "create_queue('r', keep_done => '0', dead_letter_queue => 'letters')",
            DROP_DLQ,
            "JQ004",
            [(1, "running", 1, 1)],
            waits=True,
            then={DLQ_COUNT: 1, DLQ_USERS: 1},
        ),
        Race(
            running,
            DROP_DLQ,
            "create_queue('r', keep_done => '0', dead_letter_queue => 'letters')",
            "JQ001",
            [(1, "running", 1, 1)],
            waits=True,
            then={DLQ_COUNT: 0, DLQ_USERS: 0},
        ),
        # Together these two changes would form a cycle.
        Race(
            running,
            SET_DLQ,
            "alter_queue('letters', dead_letter_queue => 'q')",
            "JQ004",
            [(1, "running", 1, 1)],
            waits=True,
            then={DLQ_USERS: 1},
        ),
    ],
    ids=str,
)
def test_configured_dead_letter_queue_always_exists(stage, race):
    stage.race(race)
