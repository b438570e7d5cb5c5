"""Helpers for the tests of the clients."""

import asyncio

from pgq_sql import AsyncClient
from support.postgres.sql import scalar


def live_jobs(conn):
    """Return the number of live jobs that are visible to the connection."""
    return scalar(conn, "select count(*) from pgq_sql.jobs")


def claim_one(client, queue="q"):
    (job,) = client.claim(queue, "me")
    return job


def run(database, scenario):
    """Run `scenario(client)` with an AsyncClient, after creating the queue "q"."""

    async def main():
        async with AsyncClient(database) as client:
            await client.create_queue("q")
            await scenario(client)

    asyncio.run(main())
