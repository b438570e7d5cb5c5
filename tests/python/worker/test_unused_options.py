"""Warnings of a worker's options that have no effect."""

import asyncio
import logging

import pytest

from pgq_sql import AsyncClient, AsyncWorker, BatchConsumer, Consumer, Schedule, Worker
from support.worker.workers import SECOND


def logged(caplog):
    return [one.getMessage() for one in caplog.records if one.levelno >= logging.WARNING]


@pytest.mark.parametrize(
    "name",
    [
        "listen",
        "find_shard",
        "create_queues",
        "prune_schedules",
        "force_schedules",
        "announce_stop",
    ],
)
def test_a_flag_of_another_type_warns_at_the_call(client, name):
    with pytest.warns(UserWarning, match=f"{name} must be True or False, not str") as caught:
        Worker(client, {"q": id}, **{name: "false"})
    assert [one.filename for one in caught] == [__file__]


def test_other_values_of_the_wrong_type_warn(client):
    with pytest.warns(UserWarning, match="by_group must be True or False, not str"):
        BatchConsumer(id, by_group="tenant")
    with pytest.warns(UserWarning, match="True is treated as 1"):
        Worker(client, {"q": id}, processes=True)


def test_a_duration_for_until_idle_warns_and_means_true(client):
    client.enqueue("q", 1)
    with pytest.warns(UserWarning, match="until_idle .* not timedelta; .* treated as True"):
        assert Worker(client, {"q": id}).run(until_idle=SECOND).acked == 1


def test_an_async_worker_warns_of_until_idle(database, client):
    async def run():
        async with AsyncClient(database) as async_client:
            await AsyncWorker(async_client, {"q": asyncio.sleep}).run(until_idle=SECOND)

    with pytest.warns(UserWarning, match="until_idle must be True or False"):
        asyncio.run(run())


TWO_DEFINITIONS = [Schedule("s", "q", cron=cron) for cron in ("@yearly", "@monthly")]


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    ("handler", "options", "expected"),
    [
        (id, {"processes": 1, "concurrency": 4}, "concurrency=4 has no effect"),
        (id, {"processes": 1, "max_abandoned": 0}, "max_abandoned has no effect"),
        (id, {"listen": False, "listener_dsn": "dbname=unused"}, "listener_dsn has no effect"),
        (id, {"schedules": TWO_DEFINITIONS}, "schedule s: the worker has several definitions"),
        (Consumer(id, limit=9), {}, "limit=9 cannot be reached"),
        (BatchConsumer(id, size=1001), {}, "size=1001 cannot be reached"),
    ],
)
def test_an_overridden_option_is_logged(client, caplog, handler, options, expected):
    Worker(client, {"q": handler}, **options).run(until_idle=True)
    (message,) = logged(caplog)
    assert expected in message


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    "options",
    [{"processes": 1}, {"processes": 1, "concurrency": 1}, {"listen": 0, "create_queues": None}],
)
def test_usual_options_are_silent(client, caplog, options):
    Worker(client, {"q": Consumer(id, limit=1)}, **options).run(until_idle=True)
    assert logged(caplog) == []
