"""Schedules from Python: the client's methods, and workers that declare them."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from harness.oracles.schedule_simulation import Almanac, plans
from pgq_sql import (
    AsyncClient,
    AsyncRunningJob,
    AsyncWorker,
    Client,
    InvalidArgument,
    QueueNotFound,
    Schedule,
    Worker,
)
from support.servers import Connection
from support.workers import PATIENCE, Record, running

SECOND, HOUR = timedelta(seconds=1), timedelta(hours=1)
OFTEN = Schedule("often", "q", every=SECOND, payload={"a": [1]}, headers={"trace": 7})
NIGHTLY = Schedule("nightly", "q", cron="30 2 * * *", timezone="Europe/Berlin", overlap="skip")


@pytest.fixture
def client(database: str) -> Iterator[Client]:
    with Client(database) as client:
        client.create_queue("q")
        yield client


def rows(conn: Connection) -> list[tuple[Any, ...]]:
    return conn.execute(
        "select name, paused, changed_at from pgq_sql.schedules order by 1"
    ).fetchall()


def test_a_schedule_s_life(client: Client, conn: Connection) -> None:
    def make() -> bool:
        return client.schedule("s", "q", every=HOUR, misfire="all", misfire_window=2 * HOUR)

    assert [make(), make()] == [True, False]
    assert client.schedule("s", "q", cron="@daily", retry_jitter=(1, 1)) is True
    assert [client.pause_schedule("s"), client.pause_schedule("s")] == [True, False]
    assert [client.resume_schedule("s"), client.resume_schedule("s")] == [True, False]
    with conn.transaction(force_rollback=True):
        assert client.unschedule("s", conn=conn) is True
        assert rows(conn) == []
    assert [client.unschedule("s"), client.unschedule("s")] == [True, False]


def test_next_runs(client: Client) -> None:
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


def test_wrong_ones(client: Client) -> None:
    with pytest.raises(InvalidArgument) as refused:
        client.schedule("s", "q", cron="0 25 * * *")
    assert refused.value.detail == 'hour "25"'
    assert refused.value.hint is not None
    with pytest.raises(InvalidArgument, match="no such time zone"):
        client.next_runs("@daily", timezone="Berlin")
    with pytest.raises(QueueNotFound):
        client.schedule("s", "nowhere", cron="@daily")
    with pytest.raises(TypeError, match="every must be timedelta"):
        client.schedule("s", "q", every=60)  # type: ignore[arg-type]


class TestWorkers:
    def test_it_runs_what_it_declares(self, client: Client) -> None:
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

    def test_starting_again_changes_nothing(self, client: Client, conn: Connection) -> None:
        client.schedule("another's", "q", cron="@yearly")
        Worker(client, {"q": Record()}, schedules=[NIGHTLY, OFTEN]).run(until_idle=True)
        client.pause_schedule("nightly")
        before = rows(conn)
        assert [name for name, *_ in before] == ["another's", "nightly", "often"]
        Worker(client, {"q": Record()}, schedules=iter([OFTEN, NIGHTLY])).run(until_idle=True)
        assert rows(conn) == before

    def test_a_mistake_ends_it_at_once(self, client: Client, conn: Connection) -> None:
        """Before it has taken a job, and all or none: a deployment that fails changes nothing."""
        client.enqueue("q")
        record = Record()
        worker = Worker(client, {"q": record}, schedules=[OFTEN, Schedule("wrong", "q", cron="x")])
        with pytest.raises(InvalidArgument, match="not valid"):
            worker.run()
        assert record.jobs == []
        assert rows(conn) == []
        with pytest.raises(TypeError, match="schedules must be of Schedule, not str"):
            Worker(client, {"q": record}, schedules=["often"])  # type: ignore[list-item]

    def test_async(self, database: str, conn: Connection) -> None:
        conn.execute("select pgq_sql.create_queue('q')")
        seen: list[Any] = []

        async def main() -> None:
            async with AsyncClient(database) as own:

                async def note(job: AsyncRunningJob) -> None:
                    seen.append(job.headers)
                    worker.stop()

                worker = AsyncWorker(own, {"q": note}, schedules=[OFTEN])
                await asyncio.wait_for(worker.run(), PATIENCE)

        asyncio.run(main())
        assert seen[0]["schedule"] == "often"


def test_days_with_restarts_and_a_clock_that_jumps(database: str) -> None:
    """Berlin's clocks go forward meanwhile, Lord Howe's back. almanac_run.py plays a year."""
    begin = datetime(2027, 3, 27, tzinfo=UTC)
    ledger = Almanac(database, plans(12), begin, seed=4).play(days=10)
    assert ledger.faults == {"missing": [], "unexpected": [], "doubled": []}
    assert len(ledger.expected) > 1000
    assert ledger.events["steps back"] > 0
    assert ledger.events["sweeps lost"] > 0
