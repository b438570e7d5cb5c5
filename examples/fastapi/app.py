"""The API, with a worker in its lifespan."""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Annotated

import psycopg
from fastapi import Depends, FastAPI, HTTPException, Path, Request
from jobs import client, send_receipt, tasks
from models import CONCURRENCY, Order, Session, engine

from pgq_sql import PgqError


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[dict[str, object]]:
    """Run a worker until the server stops."""
    logging.basicConfig(level=logging.INFO)  # uvicorn configures only its own loggers
    worker = tasks.async_worker(concurrency=CONCURRENCY)
    running = asyncio.create_task(worker.run())
    try:
        yield {"worker": worker}
    finally:
        worker.stop()
        await running  # lets running jobs finish
        await engine.dispose()


async def current_user(email: str) -> str:
    """Replace this with your authentication. It trusts the address in the query string."""
    return email


User = Annotated[str, Depends(current_user)]
OrderId = Annotated[int, Path(gt=0, lt=2**31)]
app = FastAPI(lifespan=lifespan)


@app.post("/orders", status_code=201)
async def create_order(email: User) -> dict[str, int]:
    """Commit an order together with its job."""
    async with Session.begin() as session:
        order = Order(email=email)
        session.add(order)
        await session.flush()  # assigns order.id
        job = await send_receipt.using(conn=session).async_enqueue(order.id)
        order.job_id = job.job_id
    return {"order": order.id}


@app.get("/orders/{order_id}/receipt")
async def receipt_status(order_id: OrderId, email: User) -> dict[str, object]:
    """Return the state, progress and result of the job of the user's own order."""
    async with Session() as session:
        order = await session.get(Order, order_id)
        if order is None or order.email != email or order.job_id is None:
            raise HTTPException(404)
        job = await client.get_job(order.job_id, conn=session)
    if job is None:
        raise HTTPException(410, f"the job's history has expired; the receipt is {order.receipt}")
    return {"state": job.state, "progress": job.progress, "result": job.result}


@app.get("/livez")
async def livez(request: Request) -> None:
    """Fail if the worker needs a restart."""
    worker = getattr(request.state, "worker", None)
    if worker and not worker.health().live:
        raise HTTPException(503, "the worker has ended or is stalled")


@app.get("/healthz", dependencies=[Depends(livez)])
async def healthz() -> dict[str, str]:
    """Also fail if the database is unavailable."""
    try:
        async with asyncio.timeout(3):
            return {"schema": await client.check()}
    except (PgqError, psycopg.Error, TimeoutError) as error:
        raise HTTPException(503, type(error).__name__) from error
