"""Typed tasks, from enqueue to result."""

import asyncio
import enum
import inspect
import json
import os
import subprocess
import sys
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from psycopg_pool import ConnectionPool
from pydantic import BaseModel, Field, HttpUrl, SecretStr

from pgq_sql import AsyncClient, Client, InvalidArgument, InvalidState, PgqError, ResultNotKept
from pgq_sql.tasks import JobOptions, Tasks, async_current_job, current_job
from pgq_sql.testing import assert_enqueued, assert_not_enqueued, async_drain, drain, enqueued
from support.postgres.servers import wait_until

pytestmark = pytest.mark.core

MINUTE = timedelta(minutes=1)


class Colour(enum.Enum):
    RED = "red"


@dataclass
class Line:
    count: int


@dataclass
class Refund:
    count: int


@dataclass
class GiftLine(Line):
    note: str


class Order(BaseModel):
    lines: list[Line] = Field(alias="Lines")


@pytest.fixture
def tasks(client):
    return Tasks(client)


@pytest.fixture(params=["Worker", "AsyncWorker"])
def work(request, tasks):
    if request.param == "Worker":
        return lambda: tasks.worker().run(until_idle=True)
    return lambda: asyncio.run(tasks.async_worker().run(until_idle=True))


def echo(tasks, kind=int, name="echo", **options):
    @tasks.task(name, queue="q", **options)
    def function(value: kind) -> kind:
        return value

    return function


def test_values_convert_by_annotation(client, tasks):
    for value, stored in [
        (UUID(int=1), "00000000-0000-0000-0000-000000000001"),
        (Decimal("1.10"), "1.10"),
        (datetime(2030, 1, 2, tzinfo=UTC), "2030-01-02T00:00:00Z"),
        (MINUTE, "PT1M"),
        (b"\xff\0\0", "_wAA"),
        (HttpUrl("https://example.com/"), "https://example.com/"),
        (Colour.RED, "red"),
        (Order(Lines=[Line(2)]), {"Lines": [{"count": 2}]}),
        (None, None),
    ]:
        name = type(value).__name__
        task = echo(tasks, type(value), name, keep_done=MINUTE)
        job = task.enqueue(value)
        (run,) = drain(client, tasks).runs
        assert (run.job.headers["task"], run.job.payload) == (name, {"value": stored})
        assert job.result(MINUTE) == value
        assert asyncio.run(task.job(job.job_id).async_result(MINUTE)) == value


def test_a_time_in_a_repeated_hour_is_accepted():
    value = datetime(2025, 10, 26, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin"))
    call = echo(Tasks(Client()), datetime).prepare(value)
    assert call.payload == {"value": "2025-10-26T02:30:00+01:00"}


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (int, "1"),
        (UUID, "hunter2"),
        (Line, Line("hunter2")),
        (SecretStr, SecretStr("hunter2")),
        (float | None, float("nan")),
        (Any, UUID(int=1)),
        (Any, object()),
        (Any, {"line": Line(1)}),
        (Line | Refund, Refund(1)),
        (Order, Order(Lines=[GiftLine(1, "hunter2")])),
    ],
)
def test_a_wrong_or_lossy_argument_is_rejected(kind, value):
    with pytest.raises(InvalidArgument, match="task echo: argument value") as caught:
        echo(Tasks(Client()), kind).prepare(value)
    assert "hunter2" not in str(caught.value)


def test_wrong_definitions_are_rejected():
    tasks = Tasks(Client(ConnectionPool(open=False)))
    task = echo(tasks)
    echo(tasks, Client, "opaque")
    for message, mistake in {
        "already registered": lambda: echo(tasks),
        "must be str or a function": lambda: tasks.task(7),
        "positional-only": lambda: tasks.task()(lambda value, /: value),
        "unknown task option": lambda: task.using(retries=1),
        "reserved": lambda: task.using(headers={"task": "other"}),
        "whole batch": lambda: task.enqueue_many([task.using(queue="r").prepare(1)]),
        "support delay": lambda: tasks.schedule(task.using(delay=MINUTE).prepare(1), every=MINUTE),
        "opaque: argument value": tasks.worker,
        "no AsyncClient": lambda: asyncio.run(task.async_enqueue(1)),
        "no task is running": current_job,
    }.items():
        with pytest.raises((TypeError, InvalidArgument, InvalidState), match=message):
            mistake()


def test_invalid_jobs_from_other_producers(client, tasks):
    echo(tasks, Order)
    for name, payload, outcome, error in [
        ("echo", {"value": {"Lines": [{"count": "x"}]}}, "dead", "value.Lines.0.count"),
        ("echo", {}, "dead", "'value'"),
        ("echo", {"value": 1, "extra": 1}, "dead", "'extra'"),
        ("echo", [], "dead", "JSON object"),
        (["echo"], {}, "dead", "no task name"),
    ]:
        client.enqueue("q", payload, headers={"task": name}, retry_delay=MINUTE)
        (run,) = drain(client, tasks).runs
        assert run.outcome == outcome
        assert error in run.error


def test_an_unknown_task_waits_for_a_newer_worker(client, tasks, work, caplog):
    echo(tasks)
    newer = Tasks(client)
    job = echo(newer, name="new", max_attempts=1, keep_done=MINUTE).enqueue(7)
    assert work().dead == 0
    assert "task new: unknown task" in caplog.text
    drain(client, newer, with_scheduled=True)
    assert job.result(0) == 7


@pytest.mark.parametrize("dumps", [None, json.dumps])
def test_a_missing_result_differs_from_none(client, database, tasks, work, dumps):
    client.alter_queue("q", max_payload=1024, keep_done=MINUTE)

    @tasks.task(queue="q")
    def optional(case: str) -> Any:
        if case == "acked":
            with current_job().transaction():
                return "x"
        return "x" * 2000 if case == "large" else None

    @tasks.task(queue="q")
    def untyped(invalid):
        return object() if invalid else None

    @tasks.task(queue="q")
    def procedure() -> None:
        optional("acked")

    missing = [optional.enqueue("acked"), optional.enqueue("large"), untyped.enqueue(True)]
    nones = [optional.enqueue("none"), untyped.enqueue(False), procedure.enqueue()]
    with Client(database, dumps=dumps) as other, tasks.bind(other):
        assert work().acked == 6
    for read in (lambda job: job.result(0), lambda job: asyncio.run(job.async_result(0))):
        assert list(map(read, nones)) == [None] * 3
        for job in missing:
            with pytest.raises(ResultNotKept, match="stored no result"):
                read(job)


def test_tasks_accept_every_option_of_enqueue():
    names = inspect.signature(Client.enqueue).parameters.keys() - {"self", "payload", "conn"}
    assert JobOptions.__annotations__.keys() == names | {"cost"}


def test_options_and_batches(client, conn, tasks):
    task = echo(tasks, priority=3, delay=MINUTE, headers={"a": 1})
    with conn.transaction(force_rollback=True):
        task.using(conn=conn).enqueue(0)
        task.using(conn=conn).enqueue_many([task.prepare(0)])
    assert task.enqueue_many([]) == []
    at = datetime(2100, 1, 1, tzinfo=UTC)
    calls = [task.prepare(1), task.using(priority=5, run_at=at, headers={"b": 2}).prepare(2)]
    asyncio.run(task.using(max_attempts=2).async_enqueue_many(calls))
    first, second = enqueued(client, task=task)
    assert (first.priority, first.max_attempts, first.state) == (3, 2, "scheduled")
    assert (second.priority, second.run_at) == (5, at)
    assert second.headers == {"task": "echo", "a": 1, "b": 2}
    assert_enqueued(client, task=task.prepare(2), n=1)
    assert_not_enqueued(client, task="other")


def test_both_kinds_of_task_use_their_jobs_transaction(conn, tasks, work):
    conn.execute("create table seen (id bigint)")

    @tasks.task(queue="q")
    def blocking():
        with current_job().transaction() as own:
            own.execute("insert into seen values (%s)", [current_job().job_id])

    @tasks.task(queue="q")
    async def awaiting():
        async with async_current_job().transaction() as own:
            await own.execute("insert into seen values (%s)", [async_current_job().job_id])

    ids = [(task.enqueue().job_id,) for task in (blocking, awaiting) * 3]
    assert work().acked == 6
    assert conn.execute("select id from seen order by id").fetchall() == ids


def test_each_task_has_its_own_timeout_and_fatal_errors(client, tasks, work):
    stopped = []

    @tasks.task(queue="q", timeout=timedelta(seconds=0.1), dead_letter_on=(TimeoutError,))
    def blocking():
        stopped.append(current_job().lost.wait(60))

    @tasks.task(queue="q", timeout=timedelta(seconds=0.2), retry_delay=MINUTE)
    async def awaiting():
        try:
            await asyncio.Event().wait()
        finally:
            stopped.append(True)

    blocking.enqueue()
    awaiting.enqueue()
    work()
    assert "after 0.1 s" in enqueued(client, task=blocking, state="dead")[0].last_error
    assert "after 0.2 s" in enqueued(client, task=awaiting)[0].last_error
    wait_until(lambda: stopped == [True, True])


def test_unusual_exceptions_fail_only_their_jobs(tasks, work):
    class Empty(Exception):
        def __len__(self):
            return 0

    @tasks.task(queue="q", max_attempts=1)
    def blocking(index: int):
        raise (SystemExit, StopIteration, Empty)[index]

    @tasks.task(queue="q", max_attempts=1)
    async def awaiting(index: int):
        blocking(index)

    for task in (blocking, awaiting):
        task.enqueue_many(map(task.prepare, range(3)))
    assert work().dead == 6


def test_a_schedule_carries_the_call(client, tasks):
    task = echo(tasks, priority=4)
    tasks.schedule(task.prepare(7), every=timedelta(seconds=1))
    tasks.worker().run(until_idle=True)
    runs = []
    wait_until(lambda: runs.extend(drain(client, tasks).runs) or runs)
    assert (runs[0].outcome, runs[0].job.payload, runs[0].job.priority) == (
        "acked",
        {"value": 7},
        4,
    )


def test_a_dead_letter_queue_carries_the_call(client, tasks):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    echo(tasks, max_attempts=1).enqueue(7)
    assert drain(client, {"q": lambda _: 1 / 0}).dead == 1
    assert_enqueued(client, "letters", payload_has={"headers": {"task": "echo"}})
    client.redrive_queue("letters")
    assert drain(client, tasks).acked == 1


def test_a_drain_binds_the_tasks_to_its_client(client, database):
    with Client(database) as closed:
        tasks = Tasks(closed)

    @tasks.task(queue="q")
    async def count_down(n: int) -> None:
        if n:
            await count_down.async_enqueue(n - 1)

    async def rest():
        async with AsyncClient(database) as other:
            return await async_drain(other, tasks)

    with tasks.bind(client):
        count_down.enqueue(3)
    assert drain(client, tasks, limit=2).acked == 2
    assert asyncio.run(rest()).acked == 2


APP = """
import datetime, time, pgq_sql.tasks, pgq_sql.tracing
tasks = pgq_sql.tasks.Tasks(pgq_sql.{kind}(), middleware=[pgq_sql.tracing.traced])

@tasks.task(queue="q", timeout=datetime.timedelta(seconds=0.1))
def slow(): time.sleep(600)

@tasks.task(queue="absent")
def blocking(): assert pgq_sql.tasks.current_job().attempt == 1

@tasks.task(queue="q")
async def awaiting(): assert pgq_sql.tasks.async_current_job().attempt == 1
"""


@pytest.mark.parametrize("kind", ["Client", pytest.param("AsyncClient", marks=pytest.mark.lab)])
def test_the_command_runs_tasks_in_child_processes(client, database, tmp_path, kind):
    (tmp_path / "app.py").write_text(APP.format(kind=kind))
    for name in ("blocking", "awaiting", "slow"):
        client.enqueue("q", headers={"task": name}, max_attempts=1, keep_done=MINUTE)
    arguments = "worker app:tasks --queue q --processes 1 --until-idle --json"
    output = subprocess.check_output(
        [sys.executable, "-m", "pgq_sql", *arguments.split()],
        cwd=tmp_path,
        env=os.environ | {"PGQ_DSN": database},
        timeout=60,
    )
    assert json.loads(output)["acked"] == 2
    assert client.get_result(1).kept
    assert "timed out" in enqueued(client, task="slow", state="dead")[0].last_error


def test_a_json_number_that_a_float_rounds_is_not_a_decimal(client, conn, tasks):
    task = echo(tasks, list[Decimal])
    for number in ("9.9", "12345678901234567.89", "0.12345678901234567891"):
        conn.execute(
            """select pgq_sql.enqueue('q', %s, headers => '{"task": "echo"}',
                options => '{"keep_done": "1 hour"}')""",
            [f'{{"value": [{number}]}}'],
        )
    drain(client, tasks)
    assert task.job(1).result(MINUTE) == [Decimal("9.9")]
    for job_id in (2, 3):
        with pytest.raises(PgqError, match="argument value: send a Decimal"):
            task.job(job_id).result(MINUTE)


def test_a_job_keeps_the_client_that_enqueued_it(client, database):
    with Client(database, schema="other") as other:
        tasks = Tasks(other)
        with tasks.bind(client):
            job = echo(tasks, keep_done=MINUTE).enqueue(5)
        drain(client, tasks)
        assert job.result(MINUTE) == 5


def test_the_decorator_needs_no_parentheses(tasks, work):
    @tasks.task
    def double(n: int) -> int:
        return 2 * n

    @tasks.task
    async def triple(n: int) -> int:
        return 3 * n

    assert tasks.create_queues() == ["default"]
    jobs = double.enqueue(1), triple.enqueue(1)
    work()
    assert [(job.task.name, job.result(0)) for job in jobs] == [("double", 2), ("triple", 3)]
