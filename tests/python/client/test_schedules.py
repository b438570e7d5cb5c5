"""Schedules from Python: the client's methods, and workers that declare them."""

import asyncio
from datetime import UTC, datetime, timedelta

import pytest

from harness.oracles.schedule_simulation import ScheduleSimulation, plans
from pgq_sql import (
    AsyncClient,
    AsyncWorker,
    InvalidArgument,
    QueueNotFound,
    Schedule,
    Worker,
)
from support.worker.workers import WAIT_TIMEOUT, Record, running

SECOND, HOUR = timedelta(seconds=1), timedelta(hours=1)
OFTEN = Schedule("often", "q", every=SECOND, payload={"a": [1]}, headers={"trace": 7})
NIGHTLY = Schedule("nightly", "q", cron="30 2 * * *", timezone="Europe/Berlin", overlap="skip")


def rows(conn):
    return conn.execute(
        "select name, paused, changed_at from pgq_sql.schedules order by 1"
    ).fetchall()


def test_create_pause_resume_remove(client, conn):
    def create():
        return client.schedule("s", "q", every=HOUR, misfire="all", misfire_window=2 * HOUR)

    assert [create(), create()] == [True, False]
    assert client.schedule("s", "q", cron="@daily", retry_jitter=(1, 1)) is True
    assert [client.pause_schedule("s"), client.pause_schedule("s")] == [True, False]
    assert [client.resume_schedule("s"), client.resume_schedule("s")] == [True, False]
    with conn.transaction(force_rollback=True):
        assert client.unschedule("s", conn=conn) is True
        assert rows(conn) == []
    assert [client.unschedule("s"), client.unschedule("s")] == [True, False]


def test_next_runs(client):
    after = datetime(2024, 3, 30, 12, tzinfo=UTC)
    assert client.next_runs("30 2 * * *", timezone="Europe/Berlin", n=2, after=after) == [
        datetime(2024, 3, 31, 1, tzinfo=UTC),
        datetime(2024, 4, 1, 0, 30, tzinfo=UTC),
    ]
    assert client.next_runs(every=36 * HOUR, n=1, after=after) == [
        datetime(2024, 3, 31, 12, tzinfo=UTC)
    ]
    assert len(client.next_runs("* * * * *")) == 10
    assert client.next_runs("0 0 30 2 *") == []


def test_invalid_schedules(client):
    with pytest.raises(InvalidArgument) as caught:
        client.schedule("s", "q", cron="0 25 * * *")
    assert caught.value.detail == 'hour "25"'
    assert caught.value.hint is not None
    with pytest.raises(InvalidArgument, match="no such time zone"):
        client.next_runs("@daily", timezone="Berlin")
    with pytest.raises(QueueNotFound):
        client.schedule("s", "nowhere", cron="@daily")
    with pytest.raises(TypeError, match="every must be timedelta"):
        client.schedule("s", "q", every=60)


class TestWorkers:
    def test_worker_runs_its_schedules(self, client):
        record = Record()
        with running(Worker(client, {"q": record}, schedules=[OFTEN, NIGHTLY])):
            record.wait(3)
        first, second, third = record.jobs[:3]
        assert first.payload == {"a": [1]}
        assert first.headers is not None
        assert first.headers.keys() == {"trace", "schedule", "tick"}
        ticks = [datetime.fromisoformat(job.headers["tick"]) for job in record.jobs if job.headers]
        assert len(ticks) == len(set(ticks))
        assert ticks == sorted(ticks)
        assert (second.run_at, third.run_at) >= (ticks[1], ticks[2])

    def test_restart_changes_nothing(self, client, conn):
        client.schedule("another's", "q", cron="@yearly")
        Worker(client, {"q": Record()}, schedules=[NIGHTLY, OFTEN]).run(until_idle=True)
        client.pause_schedule("nightly")
        before = rows(conn)
        assert [name for name, *_ in before] == ["another's", "nightly", "often"]
        Worker(client, {"q": Record()}, schedules=iter([OFTEN, NIGHTLY])).run(until_idle=True)
        assert rows(conn) == before

    def test_invalid_schedule_stops_the_worker_at_startup(self, client, conn):
        """The worker claims no job and applies no schedule, not even the valid one."""
        client.enqueue("q")
        record = Record()
        worker = Worker(client, {"q": record}, schedules=[OFTEN, Schedule("wrong", "q", cron="x")])
        with pytest.raises(InvalidArgument, match="not valid"):
            worker.run()
        assert record.jobs == []
        assert rows(conn) == []
        with pytest.raises(TypeError, match="schedules must contain Schedule objects, not str"):
            Worker(client, {"q": record}, schedules=["often"])

    def test_async(self, database, conn):
        conn.execute("select pgq_sql.create_queue('q')")
        seen = []

        async def main():
            async with AsyncClient(database) as client:

                async def handle(job):
                    seen.append(job.headers)
                    worker.stop()

                worker = AsyncWorker(client, {"q": handle}, schedules=[OFTEN])
                await asyncio.wait_for(worker.run(), WAIT_TIMEOUT)

        asyncio.run(main())
        assert seen[0]["schedule"] == "often"


@pytest.mark.lab
def test_days_with_restarts_and_a_clock_that_jumps(database):
    """The simulated days include the start of DST in Berlin and its end on Lord Howe Island."""
    begin = datetime(2027, 3, 27, tzinfo=UTC)
    ledger = ScheduleSimulation(database, plans(12), begin, seed=4).play(days=10)
    assert ledger.faults == {"missing": [], "unexpected": [], "doubled": []}
    assert len(ledger.expected) > 1000
    assert ledger.events["times the clock was set back"] > 0
    assert ledger.events["sweeps rolled back"] > 0
