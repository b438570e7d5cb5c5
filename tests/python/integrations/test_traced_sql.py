"""OpenTelemetry's instrumentation of psycopg sees a handler's SQL, and not the worker's."""

import pytest
from opentelemetry.instrumentation.psycopg import PsycopgInstrumentor
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from pgq_sql import Client
from support.worker.modes import Mode


@pytest.fixture
def exporter():
    provider, exporter = TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    PsycopgInstrumentor().instrument(tracer_provider=provider, skip_dep_check=True)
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
