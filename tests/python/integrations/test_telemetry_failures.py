"""A failure of metrics or tracing does not change the outcome of a job or an enqueue."""

import asyncio
import shutil
from dataclasses import dataclass, replace

import pytest
from opentelemetry import baggage, context, propagate
from opentelemetry.sdk.trace import SynchronousMultiSpanProcessor
from opentelemetry.sdk.trace.sampling import ParentBased
from prometheus_client import REGISTRY

from pgq_sql import BatchConsumer, DeadLetter, QueueNotFound
from pgq_sql._addon_support import _recording
from pgq_sql.metrics import JOB_SECONDS, timed
from pgq_sql.tracing import TracedAsyncClient, TracedClient, traced
from support.integrations.spans import recording
from support.worker.modes import Mode

PARTS = {
    "labels": JOB_SECONDS,
    "should_sample": ParentBased,
    # Recent versions of this class catch the exceptions of the processors that it calls.
    "on_start": SynchronousMultiSpanProcessor,
    "on_end": SynchronousMultiSpanProcessor,
    "inject": propagate.get_global_textmap(),
    "extract": propagate.get_global_textmap(),
}


def fail(*_, **__):
    raise OSError("out of\norder")


def warnings(caplog):
    return [one.getMessage() for one in caplog.records if one.name == "pgq_sql.metrics"]


@pytest.fixture(autouse=True)
def spans(monkeypatch):
    monkeypatch.setattr(_recording, "_warned_at", {})
    with recording(monkeypatch) as spans:
        yield spans


@pytest.fixture(params=PARTS)
def broken(request, monkeypatch):
    monkeypatch.setattr(PARTS[request.param], request.param, fail)


@pytest.fixture
def job(client):
    client.enqueue("q", headers={"baggage": "tenant=a"})
    return client.claim("q", "me")[0]


def test_jobs_keep_their_outcomes(client, conn, database, broken, caplog):
    def handle(job):
        with TracedClient(database) as producer:
            producer.enqueue("next")
        if job.payload:
            raise DeadLetter(job.payload)

    async def handle_batch(jobs):
        async with TracedAsyncClient(database) as producer:
            await producer.enqueue_many("next", [None] * len(jobs))
        return [DeadLetter(job.payload) if job.payload else None for job in jobs]

    client.create_queue("next")
    for runner, handler in [
        ("threads", traced(timed(handle))),
        ("loop", BatchConsumer(timed(traced(handle_batch)))),
    ]:
        client.enqueue_many("q", ["", "own error"], headers=[{"a": 1}] * 2)
        report = Mode(runner, typed=False).run(client, handler)
        assert (report.acked, report.dead, report.retried) == (1, 1, 0)

    errors = conn.execute("select error from pgq_sql.dead_jobs").fetchall()
    assert errors == [("own error",)] * 2
    assert len(client.claim("next", "me", 10)) == 4
    (warning,) = warnings(caplog)
    assert warning.endswith(r": OSError: out of\norder")


def test_calls_keep_their_exceptions(job, database, broken):
    @dataclass(frozen=True)
    class FrozenError(Exception):
        pass

    def handle(error):
        raise error

    before = context.get_current()
    for error in ValueError(), FrozenError(), StopIteration(), asyncio.CancelledError():
        with pytest.raises(type(error)) as raised:
            traced(timed(lambda _, error=error: handle(error)))(job)
        assert raised.value is error
        assert error.__context__ is None
    with TracedClient(database) as producer, pytest.raises(QueueNotFound):
        producer.enqueue("missing")
    assert context.get_current() == before


def test_baggage_reaches_a_handler_whose_span_cannot_start(job, monkeypatch):
    monkeypatch.setattr(ParentBased, "should_sample", fail)
    assert traced(lambda _: baggage.get_baggage("tenant"))(job) == "a"


def test_a_lasting_failure_is_logged_again(job, monkeypatch, caplog):
    monkeypatch.setattr(JOB_SECONDS, "labels", fail)
    timed(id)(job)
    monkeypatch.setattr(_recording, "WARNING_INTERVAL", 0)
    timed(id)(job)
    assert len(warnings(caplog)) == 2


def test_no_series_is_added_on_a_full_disk(job, monkeypatch, tmp_path, caplog):
    monkeypatch.setenv("PROMETHEUS_MULTIPROC_DIR", str(tmp_path))
    job = replace(job, queue="full-disk")
    for free, count in (0, None), (10**6, 1), (0, 2):
        monkeypatch.setattr(shutil, "disk_usage", lambda _, free=free: (10**9, 10**9 - free, free))
        assert timed(lambda _: "result")(job) == "result"
        assert REGISTRY.get_sample_value("pgq_job_seconds_count", {"queue": job.queue}) == count
    (warning,) = warnings(caplog)
    assert str(tmp_path) in warning


def test_malformed_headers(client, spans):
    valid = {"traceparent": f"00-{'1' * 32}-{'1' * 16}-01"}
    headers = [
        valid | {name: value}
        for name in ("traceparent", "tracestate", "baggage")
        for value in ("", "=,;=%ff", "a=" + "ä" * 9000, 7, None, ["a"], {"a": 1})
    ]
    client.enqueue_many("q", [None] * len(headers), headers=headers)
    report = Mode("threads", typed=False).run(client, traced(lambda _: None))
    assert report.acked == len(spans.all()) == len(headers)
