"""Every client method that creates jobs gives them a trace context."""

import asyncio
import copy
import inspect

import pytest

from pgq_sql import InvalidArgument, tracing
from pgq_sql.tracing import TracedAsyncClient, TracedClient
from support.guards import assert_lists
from support.integrations.spans import attributes, carried, ids, links, recording

CALLS = {
    "enqueue": ("q",),
    "enqueue_many": ("q", [1, 2]),
    "enqueue_tree": ({"queue": "q", "children": ({"children": [{}]}, {"headers": {"a": 1}})},),
    "publish": ("q",),
}
OUTBOX = {"enqueue_outbox", "deliver_outbox"}
# The jobs of a schedule are enqueued later, on behalf of no caller. next_runs only lists times.
UNTRACED = {"schedule", "declare_schedules", "next_runs"}
SIGNALS = {"signal", "signal_by_external_id"}

# A function that adds a new job takes its content, or is volatile and open to producers.
# Other functions can only restore a job, which keeps its original headers.
CREATING = """
    select proname from pg_proc
    where pronamespace = 'pgq_sql'::regnamespace and proname !~ '^_' and (
      proargnames[:pronargs] && '{payload,payloads,headers}'
      or provolatile = 'v' and has_function_privilege(oid, 'execute'))"""


@pytest.fixture
def spans(monkeypatch):
    with recording(monkeypatch) as spans:
        yield spans


@pytest.fixture
def producer(client, database):
    client.subscribe(pattern="q", queue="q")
    with TracedClient(database) as producer:
        yield producer


def test_every_function_that_creates_jobs_is_covered(as_role):
    creating = {name for (name,) in as_role("producer").execute(CREATING)}
    assert_lists(
        "CALLS or UNTRACED in this file", set(CALLS) | OUTBOX | UNTRACED | SIGNALS, creating
    )


@pytest.mark.parametrize("kind", [TracedClient, TracedAsyncClient])
def test_every_job_carries_the_context(producer, database, spans, kind):
    async def call(method, arguments):
        client = kind(database)
        for step, values in ((method, arguments), ("close", ())):
            if inspect.isawaitable(result := getattr(client, step)(*values)):
                await result

    after = 0
    for method, arguments in copy.deepcopy(CALLS).items():
        spans.exporter.clear()
        asyncio.run(call(method, arguments))
        jobs, span = producer.list_jobs(after=after), spans.one("send q")
        assert set(map(carried, jobs)) == {ids(span)}, method
        assert attributes(span).get(tracing.BATCH, 1) == len(jobs)
        assert arguments == CALLS[method]
        after = jobs[-1].job_id


def test_context_passes_through_an_outbox(producer, spans):
    producer.enqueue_outbox("q", "q")
    producer.deliver_outbox("q", [producer.pop("q")[0].payload])
    assert carried(producer.pop("q")[0]) == ids(spans.one("send q"))


def test_tree_keeps_given_headers(producer, spans):
    own = {"traceparent": f"00-{'1a' * 16}-{'2b' * 8}-01"}
    producer.enqueue_tree({"queue": "q", "headers": {"a": 1}, "children": [{"headers": own}]})
    root, child = producer.list_jobs()
    assert (root.headers["a"], child.headers) == (1, own)
    assert links(spans.one("send q")) == [carried(child)]
    for wrong in ({"children": [1]}, {"children": 1}, {"headers": 1}):
        with pytest.raises(InvalidArgument):
            producer.enqueue_tree({"queue": "q", **wrong})


def test_no_headers_without_an_sdk(producer, conn):
    producer.enqueue_tree({"queue": "q", "children": [{}]})
    producer.enqueue_many("q", [1])
    assert conn.execute("select headers is null from pgq_sql.jobs").fetchall() == [(True,)] * 3


def test_redrives_keep_the_original_context(producer, spans):
    producer.create_queue("forwarded", dead_letter_queue="q")
    producer.create_queue("kept")
    for queue in ("forwarded", "kept"):
        producer.enqueue(queue)
        (job,) = producer.claim(queue, "w")
        producer.dead_letter(job.job_id, job.token)
    producer.redrive_queue("q")
    producer.redrive(queue="kept")
    for queue in ("forwarded", "kept"):
        assert carried(producer.pop(queue)[0]) == ids(spans.one(f"send {queue}"))
