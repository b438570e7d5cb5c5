"""Typed tasks send signals in the application's transaction."""

import asyncio

import psycopg

from pgq_sql import AsyncClient, SentSignal
from pgq_sql.tasks import Tasks


def order() -> None:
    pass


def test_signals_join_the_default_or_the_given_connection(client, database):
    with psycopg.connect(database) as default, psycopg.connect(database) as other:
        tasks = Tasks(client, conn=lambda: default)
        job = tasks.task(queue="q")(order).using(autocommit=True, external_id="e").enqueue()
        assert job.signal("a") == tasks.signal(1, "b") == "stored"
        assert tasks.signal_by_external_id("q", "e", "c") == SentSignal(1, "stored")
        job.signal("d", 1, conn=other)
        tasks.signal(1, "e", 2, conn=other)
        tasks.signal_by_external_id("q", "e", "f", 3, conn=other)
        assert client.get_steps(1) == []
        default.rollback()
    assert {step.name: step.value for step in client.get_steps(1)} == {"d": 1, "e": 2, "f": 3}


def test_async_signals_join_the_default_connection(client, database):
    async def send():
        async with (
            AsyncClient(database) as async_client,
            await psycopg.AsyncConnection.connect(database) as default,
        ):
            tasks = Tasks(async_client, conn=lambda: default)
            task = tasks.task(queue="q")(order).using(autocommit=True, external_id="e")
            await (await task.async_enqueue()).async_signal("a", 1)
            await tasks.async_signal(1, "b", 2)
            await tasks.async_signal_by_external_id("q", "e", "c", 3)
            assert client.get_steps(1) == []

    asyncio.run(send())
    assert {step.name: step.value for step in client.get_steps(1)} == {"a": 1, "b": 2, "c": 3}
