"""OpenTelemetry's instrumentation of psycopg sees a handler's SQL, and not the worker's."""

from contextlib import closing

import pytest
from opentelemetry.instrumentation.psycopg import PsycopgInstrumentor
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from psycopg_pool import ConnectionPool

from pgq_sql import Client
from pgq_sql.client._internal import database_of
from pgq_sql.client._timed_database import TimedDatabase
from support.worker.handlers import resolved, transaction
from support.worker.modes import Mode


@pytest.fixture
def commenter():
    return False


@pytest.fixture
def exporter(commenter):
    provider, exporter = TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    PsycopgInstrumentor().instrument(
        tracer_provider=provider, skip_dep_check=True, enable_commenter=commenter
    )
    yield exporter
    PsycopgInstrumentor().uninstrument()


def writes(job, _value):
    job.transactional_step("step", lambda conn: conn.execute("select 'step'").rowcount)
    with job.transaction() as conn:
        conn.execute("select 'transaction'")


async def async_writes(job, _value):
    async def step(conn):
        await conn.execute("select 'step'")

    await job.transactional_step("step", step)
    async with job.transaction() as conn:
        await conn.execute("select 'transaction'")


@pytest.mark.parametrize("function", [writes, async_writes])
@pytest.mark.parametrize("runner", ["threads", "loop", "drain"])
def test_only_the_handlers_statements_have_spans(client, database, exporter, runner, function):
    mode = Mode(runner, typed=True)
    mode.enqueue(client, function)
    with Client(database) as own:
        assert mode.run(own).acked == 1
    statements = [span.attributes["db.statement"] for span in exporter.get_finished_spans()]
    assert statements == ["select 'step'", "select 'transaction'"]


async def runs_every_kind_of_statement(job):
    async with transaction(job) as conn:
        for statement in b"select 1", "", "\n", "/* nothing */", "/* first */ select 2":
            await resolved(conn.execute(statement))
        await resolved(conn.cursor().executemany(b"select %s::int", [[3]]))


@pytest.mark.parametrize("commenter", [False, True])
@pytest.mark.parametrize("runner", ["threads", "loop"])
def test_the_tracer_fails_no_statement(client, database, exporter, runner):
    client.enqueue("q")
    with Client(database) as own:
        assert Mode(runner, typed=False).run(own, runs_every_kind_of_statement).acked == 1
    statements = [span.attributes["db.statement"] for span in exporter.get_finished_spans()]
    assert statements == ["/* first */ select 2"]


@pytest.mark.parametrize("commenter", [True])
@pytest.mark.parametrize("has_pool", [False, True])
def test_the_commenter_does_not_fail_the_dashboards_calls(client, database, exporter, has_pool):
    with (
        ConnectionPool(database, min_size=1) as pool,
        Client(pool if has_pool else database) as own,
        closing(TimedDatabase(database_of(own), 5000)) as timed,
        timed.borrow() as conn,
    ):
        assert conn.execute("show statement_timeout").fetchone() == ("5s",)
