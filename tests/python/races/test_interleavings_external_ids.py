"""An external id names one job, and only its producers wait for it."""

import pytest

from harness.races.interleaving import Race, late, run_step
from support.servers import wait_for_lock
from support.sql import Call

PUT = """job_id from enqueue('q', options => '{"external_id": "e"}')"""
CLAIM = "job_id from claim('q', 'w')"
ENDED = ["alter_queue('q', keep_done => '0')", PUT, "cancel(1)"]
SWEEP = late("_sweep_external_ids(1)")
FIRST, SECOND = [(1, "ready", 0, 0)], [(2, "ready", 0, 0)]
WITH_DLQ = ["create_queue('letters')", "alter_queue('q', dead_letter_queue => 'letters')"]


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


def test_one_producer_takes_over_the_id_of_a_deleted_job(stage):
    """If the second producer did not wait, the first would delete its row and add another job."""
    stage.select(*WITH_DLQ, PUT, CLAIM, "dead_letter(1, 1)", "job_id from pop('letters')")
    first, second = stage.session(), stage.session()
    with second.transaction():
        # The row of the dead letter stops the first producer while it deletes the old rows.
        second.execute("select from job_external_id where number = 2 for update")
        call = Call(first, f"select {PUT}")
        wait_for_lock(stage.conn, first.info.backend_pid)
        second.execute("set local lock_timeout = '1ms'")
        assert run_step(second, PUT) == "55P03"
    assert call.end() == 3
    assert stage.select(PUT) == 3


def test_an_id_follows_a_job_that_dies_before_its_producer_commits(stage):
    stage.select(*WITH_DLQ, "job_id from enqueue('q', dedup_key => 'k')", CLAIM)
    producer = stage.session()
    with producer.transaction():
        assert run_step(producer, PUT.replace("options", "dedup_key => 'k', options")) == 1
        stage.select("dead_letter(1, 1)")
    assert stage.select("job_id from get_job_by_external_id('q', 'e')") == 2
