"""The API, with a worker in its lifespan."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import timedelta

import psycopg
from fastapi import FastAPI, HTTPException, Request
from jobs import client, send_receipt, tasks
from models import CONCURRENCY, Order, Session, engine

from pgq_sql import PgqError


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[dict[str, object]]:
    """Run a worker until the server stops."""
    worker = tasks.async_worker(concurrency=CONCURRENCY, drain_timeout=timedelta(seconds=10))
    running = asyncio.create_task(worker.run())
    try:
        yield {"running": running}
    finally:
        worker.stop()
        await running  # finishes running jobs, releases the rest
        await engine.dispose()


app = FastAPI(lifespan=lifespan)


@app.post("/orders", status_code=201)
async def create_order(email: str) -> dict[str, int]:
    """Commit an order together with its job."""
    async with Session.begin() as session:
        order = Order(email=email)
        session.add(order)
        await session.flush()  # assigns order.id
        await send_receipt.using(conn=session).async_enqueue(order.id)
    return {"order": order.id}


@app.get("/healthz")
async def healthz(request: Request) -> dict[str, str]:
    """Fail if the worker has ended or the database is unavailable."""
    running = getattr(request.state, "running", None)
    if running and running.done():
        raise HTTPException(503, f"the worker has ended: {type(running.exception()).__name__}")
    try:
        async with asyncio.timeout(3):
            return {"schema": await client.check()}
    except (PgqError, psycopg.Error, TimeoutError) as error:
        raise HTTPException(503, type(error).__name__) from error
