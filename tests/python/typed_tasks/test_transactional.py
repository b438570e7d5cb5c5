"""A task's writes, its result and its ack commit together."""

import asyncio
import threading
from collections.abc import Iterable
from datetime import timedelta
from decimal import Decimal
from functools import wraps
from typing import Any

import psycopg
import pytest
from psycopg import AsyncConnection, Connection
from sqlalchemy.orm import Session

from pgq_sql import Client, InvalidArgument, InvalidState, ResultNotKept
from pgq_sql.tasks import Failure, Tasks, async_current_job, current_job
from pgq_sql.testing import drain, eager
from support.worker.modes import MODES, QUEUE

HOUR = timedelta(hours=1)
each_mode = pytest.mark.parametrize("mode", [mode for mode in MODES if mode.typed], ids=str)
INSERT = "insert into invoices values (%s)"

tasks = Tasks(Client())


@tasks.task(queue=QUEUE, transactional=True)
def invoice(conn: Connection, cents: int) -> Decimal | None:
    conn.execute(INSERT, [cents])
    notify.enqueue(cents)
    if cents < 0:
        raise ValueError(cents)
    return Decimal(cents) / 100 if cents else None


@tasks.task(queue=QUEUE, transactional=True)
async def async_invoice(conn: AsyncConnection[Any], /, cents: int) -> Decimal | None:
    await conn.execute(INSERT, [cents])
    await notify.async_enqueue(cents)
    if cents < 0:
        raise ValueError(cents)
    return Decimal(cents) / 100 if cents else None


@tasks.task(queue=QUEUE, delay=HOUR)
def notify(cents: int) -> None: ...


@tasks.task(queue=QUEUE)
def total() -> Decimal:
    return sum((invoice.result_of(one) or 0 for one in current_job().child_results()), Decimal(0))


@tasks.task(queue=QUEUE)
def late() -> int:
    with current_job().transaction() as conn:
        conn.execute(INSERT, [1])
    return 1


@tasks.task(queue=QUEUE)
async def async_late() -> int | None:
    async with async_current_job().transaction() as conn:
        await conn.execute(INSERT, [1])
    return 1


@pytest.fixture(autouse=True)
def bound(client, conn, database, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", database)  # for the tasks of a child process
    client.alter_queue(QUEUE, keep_done=HOUR, retry_delay=HOUR)
    conn.execute("create table invoices (cents int)")
    monkeypatch.setattr("support.worker.mode_tasks.tasks", tasks)
    with tasks.bind(client):
        yield


def invoices(conn):
    return [cents for (cents,) in conn.execute("table invoices order by 1")]


def notified(conn):
    query = "select payload['cents'] from pgq_sql.jobs where headers ->> 'task' = 'notify'"
    return sorted(cents for (cents,) in conn.execute(query))


@each_mode
def test_writes_enqueues_and_results_commit_with_the_ack(client, conn, mode, caplog):
    calls = [task.prepare(n) for task in (invoice, async_invoice) for n in (0, 150)]
    parent = total.using(children=calls).enqueue()
    failed = [task.enqueue(cents=-1) for task in (invoice, async_invoice)]

    mode.run(client)

    assert parent.result(0) == Decimal(3)
    assert invoices(conn) == notified(conn) == [0, 0, 150, 150]
    assert [job.status() for job in failed] == ["scheduled"] * 2
    assert "dropped" not in caplog.text


@each_mode
def test_a_task_with_a_result_is_dead_before_its_own_transaction(client, conn, mode):
    jobs = [late.enqueue(), async_late.enqueue()]

    mode.run(client)

    for job in map(client.get_job, (one.job_id for one in jobs)):
        assert (job.state, job.attempt) == ("dead", 1)
        assert "use @tasks.task(transactional=True)" in job.last_error
    assert invoices(conn) == []


def test_a_drain_raises_that_error(client):
    late.enqueue()
    with pytest.raises(InvalidState, match="transactional=True"):
        drain(client, tasks, reraise=True)


@pytest.mark.parametrize("task", [invoice, async_invoice])
def test_eager_mode_in_a_transaction_that_is_rolled_back(conn, database, task):
    with psycopg.connect(database) as own, eager():
        job = task.using(conn=own).enqueue(150)
        result = own.execute("select result from pgq_sql.get_result(%s)", [job.job_id]).fetchone()
        assert (invoices(own), notified(own), result) == ([150], [150], ("1.5",))
        own.rollback()
    assert invoices(conn) == []


def test_a_direct_call_passes_its_connection(conn):
    assert invoice(conn, 150) == Decimal("1.5")
    assert invoices(conn) == [150]
    with pytest.raises(InvalidArgument, match="conn"):
        invoice.enqueue(conn=conn, cents=1)


@pytest.mark.parametrize(
    ("end", "state", "error"),
    [
        (lambda: ValueError("returned"), "scheduled", "returned"),
        (lambda: asyncio.sleep(0), "scheduled", "not a valid result"),
        (lambda: current_job().step("one", int), "dead", "cannot run inside"),
        (lambda: current_job().transaction().__enter__(), "dead", "Use its first argument"),
    ],
)
def test_unfinished_work_is_rolled_back(client, conn, end, state, error):
    own = Tasks(client)

    @own.task(queue=QUEUE, transactional=True)
    def write(conn):
        conn.execute(INSERT, [1])
        return end()

    job = write.enqueue()
    (run,) = drain(client, own).runs
    assert (job.status(), invoices(conn)) == (state, [])
    assert error in run.error


def test_a_returned_generator_runs_in_the_transaction(client, conn):
    own = Tasks(client)

    @own.task(queue=QUEUE, transactional=True)
    def write(conn: Connection) -> Iterable[int]:
        return (conn.execute(INSERT, [cents]).rowcount for cents in (1, 2))

    job = write.enqueue()
    drain(client, own, reraise=True)
    assert (list(job.result(0)), invoices(conn)) == ([1, 1], [1, 2])


def test_work_commits_although_its_result_does_not_fit(client, conn):
    own = Tasks(client)

    @own.task(queue=QUEUE, transactional=True)
    def write(conn: Connection) -> int:
        return conn.execute(INSERT, [1]).statusmessage

    job = write.enqueue()
    own.worker().run(until_idle=True)
    assert (job.status(), invoices(conn)) == ("done", [1])
    with pytest.raises(ResultNotKept, match="valid integer"):
        job.result(0)


def test_a_decorated_coroutine_and_a_follow_up_task(client, conn):
    own = Tasks(client)

    def decorated(function):
        return wraps(function)(lambda *args, **kwargs: function(*args, **kwargs))

    @own.task(queue=QUEUE, transactional=True)
    @decorated
    async def give_up(conn: "Missing", failure: Failure) -> None:  # noqa: F821
        await conn.execute(INSERT, [failure.job_id])

    job = own.task("fail", queue=QUEUE, on_failure=give_up, max_attempts=1)(lambda: 1 / 0).enqueue()
    drain(client, own)
    assert invoices(conn) == [job.job_id]


def test_a_worker_keeps_its_limit_of_transactions(client):
    own, backends, full = Tasks(client), set(), threading.Barrier(20)

    @own.task(queue=QUEUE, transactional=True)
    def hold(conn: Connection) -> None:
        backends.add(conn.info.backend_pid)
        full.wait(60)

    hold.enqueue_many([hold.prepare()] * 40)
    assert own.worker(concurrency=40).run(until_idle=True).acked == 40
    assert len(backends) == 20


def test_the_first_parameter_must_accept_the_connection(client):
    def missing(order: int): ...
    def by_keyword(*, conn: Connection): ...
    def session(conn: Session): ...
    async def blocking(conn: Connection): ...

    for function in (missing, by_keyword, session, blocking, lambda: None):
        with pytest.raises(TypeError, match="first parameter must receive the connection"):
            Tasks(client).task(transactional=True)(function)
    with pytest.raises(TypeError, match="must be bool"):
        Tasks(client).task(transactional="no")
