"""A closed session warns of its discarded job, in a process with one thread and several tasks."""

import asyncio
import logging
import os
import threading
from logging.handlers import BufferingHandler

from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from pgq_sql import AsyncClient

log = BufferingHandler(capacity=100)
logging.getLogger("pgq_sql.client").addHandler(log)


async def serve():
    url = os.environ["PGQ_DSN"].replace("postgresql://", "postgresql+psycopg://")
    engine = create_async_engine(url)
    assert threading.active_count() == 1
    async with AsyncClient() as client:
        await client.create_queue("mails")
        async with AsyncSession(engine) as session:
            await client.enqueue("mails", conn=await session.connection())
    await engine.dispose()


async def main():
    await asyncio.create_task(serve())  # as an ASGI server runs a lifespan


asyncio.run(main())
assert any("mails" in record.getMessage() for record in log.buffer), "no warning"
