"""Races between reschedule and claims, replacements, acks and the end of a group's pause."""

from datetime import timedelta

import pytest

from harness.races.interleaving import Race

ENQUEUE = "job_id from enqueue('q')"
SCHEDULE = "job_id from enqueue('q', delay => '1 hour')"
GROUPED = "job_id from enqueue('q', group_key => 'g')"
CLAIM = "job_id from claim('q', 'w', 10)"
REPLACE = "outcome from enqueue('q', dedup_key => 'k', dedup_mode => 'replace')"
LATER = "reschedule(1, delay => '1 day')"
NOW = "reschedule(1, '2001-01-01Z')"
PAUSE = "pause_group('q', 'g', duration => '10 min')"
RESUME = "resume_group('q', 'g')"
TO_END_OF_PAUSE = "reschedule(1, (select run_at from job where id = 1))"

SCHEDULED = [(1, "scheduled", 0, 0)]
RUNNING = [(1, "running", 1, 1)]


@pytest.mark.parametrize(
    "race",
    [
        Race([ENQUEUE], LATER, CLAIM, None, SCHEDULED, then={CLAIM: None}),
        Race([ENQUEUE], LATER, CLAIM, None, RUNNING, commits=False, then={CLAIM: 1}),
        Race([ENQUEUE], CLAIM, LATER, "running", RUNNING, waits=True),
        Race([ENQUEUE], CLAIM, LATER, "rescheduled", SCHEDULED, commits=False, waits=True),
        Race([ENQUEUE], "cancel(1)", LATER, "gone", [], waits=True),
        Race([SCHEDULE], NOW, CLAIM, None, RUNNING, then={CLAIM: 1}),
        Race(
            [SCHEDULE],
            "reprioritize(1, 5)",
            NOW,
            "rescheduled",
            RUNNING,
            waits=True,
            then={CLAIM: 1},
        ),
        Race([REPLACE], REPLACE, LATER, "rescheduled", SCHEDULED, waits=True),
        Race(
            [GROUPED, GROUPED, GROUPED, CLAIM],
            "ack(1, 1)",
            "reschedule(2, delay => '1 day')",
            "rescheduled",
            [(2, "scheduled", 0, 0), (3, "running", 1, 1)],
            waits=True,
            then={CLAIM: 3},
        ),
        Race(
            [GROUPED, GROUPED, GROUPED, CLAIM],
            "reschedule(2, delay => '1 day')",
            "ack(1, 1)",
            "acked",
            [(2, "scheduled", 0, 0), (3, "running", 1, 1)],
            then={CLAIM: 3},
        ),
        Race(
            [GROUPED, PAUSE, CLAIM],
            TO_END_OF_PAUSE,
            RESUME,
            True,
            SCHEDULED,
            then={"count(*) > 0 from sweep()": True, CLAIM: None},
        ),
    ],
    ids=str,
)
def test_races_of_reschedule(stage, race):
    stage.race(race)


def test_an_earlier_time_notifies_an_idle_consumer(client, conn):
    job_id = client.enqueue("q", delay=timedelta(days=1)).job_id
    (channel,) = conn.execute("select pgq_sql.wait_begin('q')").fetchone()
    conn.execute(f'listen "{channel}"')
    assert client.reschedule(job_id, delay=timedelta(hours=1)) == "rescheduled"
    assert len(list(conn.notifies(timeout=10, stop_after=1))) == 1


def test_a_suspended_job_notifies_no_consumer(client, conn):
    job_id = client.enqueue("q").job_id
    client.suspend(job_id)
    (channel,) = conn.execute("select pgq_sql.wait_begin('q')").fetchone()
    conn.execute(f'listen "{channel}"')
    assert client.reschedule(job_id, delay=timedelta(hours=1)) == "rescheduled"
    conn.execute("select pg_notify(%s, 'end')", [channel])
    assert [one.payload for one in conn.notifies(timeout=10, stop_after=1)] == ["end"]
