"""A drain keeps steps, reports waits, and ends only the waits that the test asks it to."""

import asyncio
from contextlib import ExitStack, suppress
from datetime import timedelta
from functools import partial
from types import SimpleNamespace

import psycopg
import pytest
import sqlalchemy as sa
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import Session

from pgq_sql import AsyncClient, SignalTimeout, StepFailed
from pgq_sql.testing import Stalled, _calls, async_drain, drain, drain_on_wait

HOUR = timedelta(hours=1)
INSERT = "insert into notes values (1)"


@pytest.fixture(params=["committed", "psycopg", "connection", "session"])
def app(request, client, database, conn):
    """A drain of queue "q" in one kind of test transaction, and a client that joins it."""
    client.alter_queue("q", retry_delay=HOUR, retry_max_delay=HOUR, retry_jitter=(1, 1))
    conn.execute("create table notes (n int)")
    with ExitStack() as stack:
        joined, execute = None, conn.execute
        if request.param == "psycopg":
            joined = stack.enter_context(psycopg.connect(database))
            execute = joined.execute
        elif request.param != "committed":
            connect = partial(psycopg.connect, database)
            engine = sa.create_engine(
                "postgresql+psycopg://", creator=connect, poolclass=sa.NullPool
            )
            joined = stack.enter_context(engine.connect())
            joined.begin()
            execute = joined.exec_driver_sql
            if request.param == "session":
                session = Session(joined, join_transaction_mode="create_savepoint")
                joined = stack.enter_context(session)
        yield SimpleNamespace(
            execute=execute,
            enqueue=lambda **options: client.enqueue("q", 1, conn=joined, **options).job_id,
            signal=partial(client.signal, conn=joined),
            drain=lambda handler, **options: drain(client, {"q": handler}, conn=joined, **options),
        )


def outcomes(drained):
    return " ".join(run.outcome for run in drained.runs)


def test_with_scheduled_skips_a_sleep_but_not_an_approval(app):
    seen = []

    def handle(job):
        job.step("charge", lambda: seen.append("charged"))
        job.sleep("nap", HOUR)
        seen.append(job.wait_for("approved", HOUR))

    job_id = app.enqueue()
    first = app.drain(handle, reraise=True)
    assert (first.waiting, first.released, first.waits) == (1, 0, {job_id: "nap"})
    assert "waiting for 'nap'" in repr(first)
    assert app.drain(handle).runs == ()
    for expected in (["nap", "approved"], ["approved"]):
        drained = app.drain(handle, with_scheduled=True)
        assert drained.waits == {job_id: "approved"}
        assert [run.wait for run in drained.runs] == expected
    assert app.signal(job_id, "approved", "ada") == "delivered"
    last = app.drain(handle)
    assert (outcomes(last), last.waits, seen) == ("acked", {}, ["charged", "ada"])


def test_time_out_ends_only_named_waits_that_have_a_timeout(app):
    def handle(job):
        with pytest.raises(SignalTimeout):
            job.wait_for("first", HOUR)
        job.wait_for("second")

    job_id = app.enqueue()
    app.enqueue(delay=HOUR / 2)
    assert app.drain(handle, time_out="fir").waits == {job_id: "first"}
    drained = app.drain(handle, time_out=["first", "second"])
    assert (outcomes(drained), drained.waits) == ("waiting", {job_id: "second"})


@pytest.mark.parametrize("statement", ["select 1", "select 1 / 0"])
def test_steps_survive_a_failure_of_the_handler(app, statement):
    calls = []

    def write(conn):
        calls.append("write")
        conn.execute(INSERT)

    def handle(job):
        job.step("call", lambda: calls.append("call"))
        job.transactional_step("write", write)
        if job.attempt == 1:
            app.execute(statement)
            raise OSError

    app.enqueue()
    assert outcomes(app.drain(handle, with_scheduled=True)) == "retried acked"
    assert calls == ["call", "write"]
    assert app.execute("table notes").fetchall() == [(1,)]


def test_a_step_whose_statement_fails_uses_its_own_attempts(app):
    def handle(job):
        job.transactional_step("write", lambda conn: conn.execute(INSERT).rowcount)
        with suppress(StepFailed):
            job.step("divide", partial(app.execute, "select 1 / 0"), max_attempts=2)

    app.enqueue()
    assert outcomes(app.drain(handle, with_scheduled=True, reraise=True)) == "released acked"
    assert app.execute("table notes").fetchall() == [(1,)]


@pytest.mark.usefixtures("client")
def test_a_failed_statement_and_a_sleep_in_an_async_connection_of_sqlalchemy(database):
    async def scenario():
        async def handle(job):
            with suppress(StepFailed):
                await job.step("divide", partial(c.exec_driver_sql, "select 1 / 0"), max_attempts=2)
            await job.sleep("nap", HOUR)

        connect = partial(psycopg.AsyncConnection.connect, database)
        engine = create_async_engine(
            "postgresql+psycopg://", async_creator=connect, poolclass=sa.NullPool
        )
        async with AsyncClient(database) as own, engine.connect() as c:
            await own.enqueue("q", 1, conn=c)
            return await async_drain(own, {"q": handle}, with_scheduled=True, reraise=True, conn=c)

    assert outcomes(asyncio.run(scenario())) == "released waiting acked"


def test_a_wait_survives_a_rollback_of_the_handler(app):
    def handle(job):
        try:
            job.wait_for("go")
        finally:
            if job.token == 1:
                with suppress(Exception):
                    app.execute("select 1 / 0")

    job_id = app.enqueue()
    assert app.drain(handle).waits == {job_id: "go"}
    assert app.signal(job_id, "go") == "delivered"
    assert outcomes(app.drain(handle)) == "acked"


@pytest.mark.parametrize("in_transaction", [False, True])
def test_async_drain(client, database, in_transaction):
    calls = []

    async def handle(job):
        await job.step("call", lambda: calls.append(1))
        await job.transactional_step("write", lambda _: calls.append(2))
        await job.sleep("nap", HOUR)
        with pytest.raises(SignalTimeout):
            await job.wait_for("late", HOUR)
        calls.append(await job.wait_for("go", HOUR))

    async def scenario():
        async with (
            AsyncClient(database) as own,
            await psycopg.AsyncConnection.connect(database) as c,
        ):
            conn = c if in_transaction else None
            run = partial(async_drain, own, {"q": handle}, reraise=True, conn=conn)
            job_id = (await own.enqueue("q", 1, conn=conn)).job_id
            assert (await run(with_scheduled=True, time_out="late")).waits == {job_id: "go"}
            await own.signal(job_id, "go", 3, conn=conn)
            assert (await run()).acked == 1

    asyncio.run(scenario())
    assert calls == [1, 2, 3]


@pytest.mark.parametrize(("group_limit", "runs"), [(1, "waiting"), (2, "waiting acked acked")])
def test_a_drain_ends_when_a_job_in_a_group_waits(client, group_limit, runs):
    client.alter_queue("q", group_limit=group_limit)
    for payload in (1, 0, 0):
        client.enqueue("q", payload, group_key="g")
    handlers = {"q": lambda job: job.payload and job.wait_for("go", HOUR)}
    assert outcomes(drain(client, handlers, with_scheduled=True)) == runs


def test_a_stalled_wait_for_a_result_names_the_jobs_wait(client, monkeypatch):
    monkeypatch.setattr(_calls, "STALL_AFTER", 0)
    job_id = client.enqueue("q", 1, keep_done=HOUR).job_id
    handlers = {"q": lambda job: job.sleep("nap", HOUR) or 7}
    with drain_on_wait(client, handlers), pytest.raises(Stalled, match="waits for 'nap'"):
        client.wait(job_id)
    with drain_on_wait(client, handlers, time_out="nap"):
        assert client.wait(job_id) == 7


@pytest.mark.parametrize("names", [True, None, [1], HOUR])
def test_time_out_requires_names(client, names):
    with pytest.raises(TypeError, match="time_out must be the name of a wait"):
        drain(client, {"q": print}, time_out=names)
