"""An external id names one job, and only its producers wait for it."""

import pytest

from harness.races.interleaving import Race, late, run_step
from support.schema.injection import BLOCK, blocked_call

PUT = """job_id from enqueue('q', options => '{"external_id": "e"}')"""
CLAIM = "job_id from claim('q', 'w')"
ENDED = ["alter_queue('q', keep_done => '0')", PUT, "cancel(1)"]
SWEEP = late("_sweep_external_ids(1)")
FIRST, SECOND = [(1, "ready", 0, 0)], [(2, "ready", 0, 0)]
WITH_DLQ = ["create_queue('letters')", "alter_queue('q', dead_letter_queue => 'letters')"]
# Job 2 has the id, and on_dead cancels it.
CANCELLED = [
    "alter_queue('q', keep_done => '0')",
    "job_id from enqueue('q')",
    PUT.replace("options", "depends_on => '{1}', options"),
    "cancel(1)",
    "count(*) from claim('q', 'w')",
]
# Job 1 has the id, and on_dead cancels it because its child has died.
DEAD_CHILD = [
    "alter_queue('q', keep_done => '0')",
    PUT.replace("options", "on_dead => 'cancel', options"),
    "job_id from enqueue('q', parent_id => 1)",
    "dead_letter_job(2)",
    "count(*) from claim('q', 'w')",
]
REDRIVE = "job_id from redrive('{2}')"
REPEATED = [(1, "cancelled", 0, 0), (2, "ready", 0, 0), (3, "ready", 0, 0)]
STILL_DEAD = [(1, "cancelled", 0, 0), (2, "dead", 0, 0), (3, "ready", 0, 0)]
RESTORE, DISCARD = "restore_job(2)", "discard_done(2)"
RESTORED, RESUBMITTED = [(2, "suspended", 0, 0)], [(2, "cancelled", 0, 0), (3, "ready", 0, 0)]
# A caller cancels job 1, which has the id and stays in history.
KEPT = ["alter_queue('q', keep_done => '1 day')", PUT, "cancel(1)"]
TAKEN = [(1, "cancelled", 0, 0), (2, "ready", 0, 0)]


@pytest.mark.parametrize(
    "race",
    [
        Race([], PUT, PUT, 1, FIRST, waits=True),
        Race([], PUT, PUT, 2, SECOND, waits=True, commits=False),
        Race([], PUT, PUT, "40001", FIRST, waits=True, isolation="repeatable read"),
        Race(ENDED, PUT, PUT, 2, SECOND, waits=True),
        Race(ENDED, SWEEP, PUT, 2, SECOND, waits=True, then={PUT: 2}),
        Race(ENDED, PUT, SWEEP, False, SECOND, then={PUT: 2}),
        Race([PUT], SWEEP, PUT, 1, FIRST),
        Race(CANCELLED, PUT, PUT, 3, RESUBMITTED, waits=True),
        Race(CANCELLED[:-1], CANCELLED[-1], PUT, 3, RESUBMITTED, waits=True),
        Race(CANCELLED, PUT, RESTORE, "duplicate", RESUBMITTED, waits=True),
        Race(CANCELLED, PUT, RESTORE, "suspended", RESTORED, waits=True, commits=False),
        Race(CANCELLED, RESTORE, PUT, 2, RESTORED, waits=True),
        Race(CANCELLED, RESTORE, PUT, "40001", RESTORED, waits=True, isolation="repeatable read"),
        Race(CANCELLED, DISCARD, PUT, 3, RESUBMITTED[1:], waits=True),
        Race(KEPT, PUT, PUT, 2, TAKEN, waits=True),
        Race(KEPT, PUT, "restore_job(1)", "duplicate", TAKEN, waits=True),
        Race(KEPT, PUT, "restore_job(1)", "restored", FIRST, waits=True, commits=False),
        Race(KEPT, "restore_job(1)", PUT, 1, FIRST, waits=True),
        Race(KEPT, "restore_job(1)", "purge_history('q')", 0, FIRST, waits=True),
        Race(KEPT, "purge_history('q')", PUT, 2, SECOND, waits=True),
        Race(DEAD_CHILD, PUT, REDRIVE, 2, REPEATED, waits=True),
        Race(DEAD_CHILD, REDRIVE, PUT, 1, [(1, "waiting", 0, 0), *SECOND], waits=True),
        Race(DEAD_CHILD, "id from dead_job for update", PUT, 3, STILL_DEAD),
        Race(
            [*WITH_DLQ, PUT, CLAIM],
            SWEEP,
            "1 from dead_letter(1, 1, 'bad')",
            1,
            SECOND,
            then={PUT: 2},
        ),
    ],
    ids=str,
)
def test_race(stage, race):
    stage.race(race)


@pytest.mark.fresh
def test_one_producer_takes_over_the_id_of_a_deleted_job(conn, connect):
    """If the second producer did not wait, the first would delete its row and add another job."""
    first = connect(options="-c search_path=pgq_sql")
    conn.execute("set search_path = pgq_sql; select create_queue('q')")
    for step in ENDED:
        conn.execute(f"select {step}")
    # A row trigger would run only after the delete has locked the row.
    conn.execute(f"""
        create function block() returns trigger language plpgsql
        as $$ begin {BLOCK} return null; end $$;
        create trigger block before delete on job_external_id execute function block()""")
    with blocked_call(conn, first, f"select {PUT}") as call, conn.transaction(force_rollback=True):
        conn.execute("set local lock_timeout = '1ms'")
        assert run_step(conn, PUT) == "55P03"
    assert call.end() == 2
    assert run_step(conn, PUT) == 2


def test_an_id_follows_a_job_that_dies_before_its_producer_commits(stage):
    stage.select(*WITH_DLQ, "job_id from enqueue('q', dedup_key => 'k')", CLAIM)
    producer = stage.session()
    with producer.transaction():
        assert run_step(producer, PUT.replace("options", "dedup_key => 'k', options")) == 1
        stage.select("dead_letter(1, 1)")
    assert stage.select("job_id from get_job_by_external_id('q', 'e')") == 2
