"""Tests of an application that uses the pytest plugin."""

import asyncio

import psycopg

from pgq_sql import Client
from pgq_sql.tasks import Tasks, async_current_job
from pgq_sql.testing import assert_enqueued, async_drain, drain

tasks = Tasks(Client())


@tasks.task(queue="q")
async def query() -> None:
    async with async_current_job().transaction() as conn:
        await conn.execute("select")


def test_drain(pgq_client):
    with tasks.bind(pgq_client):
        tasks.create_queues()
        query.enqueue()
        assert_enqueued(pgq_client, task=query)
        assert drain(pgq_client, tasks, reraise=True).acked == 1


def test_drain_in_a_transaction(pgq_client, pgq_database):
    with tasks.bind(pgq_client), psycopg.connect(pgq_database) as conn:
        tasks.create_queues()
        query.using(conn=conn).enqueue()
        assert drain(pgq_client, tasks, conn=conn, reraise=True).acked == 1


def test_async_drain(pgq_async_client):
    async def scenario():
        await pgq_async_client.create_queue("q")
        await query.async_enqueue()
        return await async_drain(pgq_async_client, tasks, reraise=True)

    with tasks.bind(pgq_async_client):
        assert asyncio.run(scenario()).acked == 1
