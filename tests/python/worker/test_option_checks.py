"""A worker's options that have the wrong type or conflict."""

import asyncio
import logging

import pytest

from pgq_sql import (
    AsyncClient,
    AsyncWorker,
    BatchConsumer,
    Consumer,
    InvalidArgument,
    Schedule,
    Worker,
)
from support.worker.workers import SECOND


def logged(caplog):
    return [one.getMessage() for one in caplog.records if one.levelno >= logging.WARNING]


@pytest.mark.parametrize("name", ["listen", "find_shard", "create_queues", "announce_stop"])
def test_a_flag_of_another_type_is_rejected(client, name):
    with pytest.raises(TypeError, match=f"{name} must be True or False, not str"):
        Worker(client, {"q": id}, **{name: "false"})


def test_other_values_of_the_wrong_type_are_rejected(client):
    with pytest.raises(TypeError, match="by_group must be True or False, not str"):
        BatchConsumer(id, by_group="tenant")
    with pytest.raises(TypeError, match="processes must be a number of processes"):
        Worker(client, {"q": id}, processes=True)


def test_a_duration_for_until_idle_is_rejected_before_a_job_runs(client):
    client.enqueue("q", 1)
    worker = Worker(client, {"q": id})
    with pytest.raises(TypeError, match="until_idle must be True or False, not timedelta"):
        worker.run(until_idle=SECOND)
    assert worker.run(until_idle=True).acked == 1


def test_an_async_worker_rejects_a_duration_for_until_idle(database, client):
    async def run():
        async with AsyncClient(database) as async_client:
            await AsyncWorker(async_client, {"q": asyncio.sleep}).run(until_idle=SECOND)

    with pytest.raises(TypeError, match="until_idle must be True or False"):
        asyncio.run(run())


def test_two_definitions_of_a_schedule_are_rejected(client, conn):
    yearly, monthly = (Schedule("s", "q", cron=cron) for cron in ("@yearly", "@monthly"))
    with pytest.raises(InvalidArgument, match="several definitions of schedule s"):
        Worker(client, {"q": id}, schedules=[yearly, monthly]).run(until_idle=True)
    assert conn.execute("select from pgq_sql.schedules").fetchall() == []
    Worker(client, {"q": id}, schedules=[yearly, yearly]).run(until_idle=True)
    assert conn.execute("select cron from pgq_sql.schedules").fetchall() == [("@yearly",)]


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    "options",
    [{"processes": 1}, {"processes": 1, "concurrency": 1}, {"listen": 0, "create_queues": None}],
)
def test_usual_options_are_silent(client, caplog, options):
    Worker(client, {"q": Consumer(id, limit=1)}, **options).run(until_idle=True)
    assert logged(caplog) == []
