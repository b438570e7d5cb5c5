"""A task keeps its function's parameter and result types."""

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from datetime import timedelta
from typing import assert_type
from uuid import UUID, uuid4

from psycopg import AsyncConnection, Connection

from pgq_sql import Client, PauseLimit
from pgq_sql.tasks import TaskJob, Tasks
from pgq_sql.testing import assert_enqueued, drain

client = Client()
tasks = Tasks(client)


@tasks.task(queue="emails", max_attempts=3)
def send(order: UUID, *, copies: int = 1) -> str:
    return str(order) * copies


@tasks.task()
async def fetch(url: str) -> int:
    return len(url)


@tasks.task
def bare(n: int) -> str:
    return str(n)


@tasks.task
async def async_bare(n: int) -> str:
    return str(n)


@tasks.task(transactional=True)
def charge(conn: Connection, amount: int) -> int:
    return conn.execute("select").rowcount + amount


@tasks.task(transactional=True, queue="emails")
async def async_charge(conn: AsyncConnection, amount: int) -> int:
    return (await conn.execute("select")).rowcount + amount


async def bare_and_transactional(conn: Connection, async_conn: AsyncConnection) -> None:
    assert_type(bare(1), str)
    assert_type(bare.enqueue(1).result(), str)
    assert_type(await async_bare(1), str)
    assert_type(async_bare.enqueue(1).result(), str)
    assert_type(charge(conn, 1), int)
    assert_type(charge.using(conn=conn).enqueue(amount=1).result(), int)
    assert_type(await async_charge(async_conn, 1), int)
    assert_type(async_charge.enqueue(1).result(), int)
    assert_enqueued(client, task=charge)
    bare.enqueue("a")  # type: ignore[arg-type]
    charge(1, 1)  # type: ignore[arg-type]
    charge.enqueue()  # type: ignore[call-arg]
    async_charge.enqueue(conn)  # type: ignore[arg-type]


@contextmanager
def lifespan() -> Iterator[UUID]:
    yield uuid4()


@asynccontextmanager
async def async_lifespan(_tasks: Tasks) -> AsyncIterator[list[str]]:
    yield []


with_state = Tasks(client, lifespan=lifespan)


def any_tasks(given: Tasks) -> Tasks:
    return given


async def accepted() -> None:
    assert_type(with_state.state(), UUID)
    assert_type(Tasks(client, lifespan=async_lifespan).state(), list[str])
    drain(client, any_tasks(with_state))
    tasks.worker(["emails"], concurrency=2, report_interval=None)
    tasks.async_worker(drain_timeout=timedelta(seconds=1))
    assert_type(send(uuid4()), str)
    assert_type(await fetch("a"), int)
    assert_type(send.using(priority=1).enqueue(uuid4(), copies=2).result(), str)
    assert_type(await (await fetch.async_enqueue("a")).async_result(), int)
    assert_type(fetch.enqueue_many([fetch.prepare("a")]), list[TaskJob[int]])
    assert_enqueued(client, task=send)
    drain(client, tasks)


def rejected() -> None:
    Tasks(client, lifespan=uuid4)  # type: ignore[arg-type]
    tasks.worker(concurency=2)  # type: ignore[call-arg]
    tasks.async_worker(drain_timeout=10)  # type: ignore[arg-type]
    send.enqueue("a")  # type: ignore[arg-type]
    send.enqueue()  # type: ignore[call-arg]
    send.using(priority=1).enqueue(uuid4(), copy=2)  # type: ignore[call-arg]
    send.using(delay=5)  # type: ignore[arg-type]
    fetch.prepare(1)  # type: ignore[arg-type]
    tasks.task(retries=1)  # type: ignore[call-overload]


def limits_and_costs(by_name: dict[str, int]) -> None:
    tokens = tasks.limit("tokens", 90_000, timedelta(minutes=1))
    bare.using(cost={tokens: 1200, "requests": 2}).using(cost=by_name).enqueue(1)
    raise PauseLimit([tokens, "requests"], timedelta(seconds=20))
