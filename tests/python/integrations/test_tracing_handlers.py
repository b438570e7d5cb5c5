"""Consumer spans and their links to producer spans."""

import asyncio
import re
from datetime import timedelta

import psycopg
import pytest
from opentelemetry import trace
from opentelemetry.semconv._incubating.attributes import messaging_attributes as conventions
from opentelemetry.semconv.attributes.error_attributes import ERROR_TYPE
from opentelemetry.trace import SpanKind, StatusCode

from pgq_sql import (
    AbandonLease,
    AsyncClient,
    AsyncWorker,
    BatchConsumer,
    Client,
    Consumer,
    DeadLetter,
    PauseGroup,
    PauseLimit,
    QueueNotFound,
    Retry,
    Snooze,
    Worker,
    tracing,
)
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain
from pgq_sql.tracing import TracedAsyncClient, TracedClient, traced
from support.integrations.spans import attributes, ids, key, links, recording
from support.postgres.servers import ROOT
from support.worker.workers import Record

GUIDE = ROOT / "docs" / "howto" / "metrics.md"


@pytest.fixture
def spans(monkeypatch):
    with recording(monkeypatch) as spans:
        yield spans


@pytest.fixture
def client(database, spans):
    with TracedClient(database) as client:
        client.create_queue("emails", retry_delay=timedelta(0))
        yield client


@pytest.mark.parametrize(("tasks", "shown"), [("aa", "a"), ("ab", None), ([7], None)])
def test_task_name(client, spans, tasks, shown):
    client.enqueue_many("emails", list(tasks), headers=[{"task": task} for task in tasks])
    traced(lambda _: None)(client.claim("emails", "w", 2))
    for name in ("send emails", "process emails"):
        assert spans.one(name).attributes.get("messaging.pgq_sql.task") == shown


class TestProcess:
    def test_one(self, client, spans):
        inside = []

        def handle(job):
            inside.append(trace.get_current_span().get_span_context())

        enqueued = client.enqueue("emails")
        Worker(client, {"emails": traced(handle)}).run(until_idle=True)
        sent, span = spans.one("send emails"), spans.one("process emails")
        assert span.kind == SpanKind.CONSUMER
        assert span.parent is not None
        assert key(span.parent) == ids(sent)
        assert links(span) == [ids(sent)]
        assert span.status.status_code == StatusCode.UNSET
        assert attributes(span) == {
            conventions.MESSAGING_SYSTEM: "pgq_sql",
            conventions.MESSAGING_DESTINATION_NAME: "emails",
            conventions.MESSAGING_OPERATION_NAME: "process",
            conventions.MESSAGING_OPERATION_TYPE: "process",
            conventions.MESSAGING_MESSAGE_ID: str(enqueued.job_id),
            "messaging.pgq_sql.attempt": 1,
            "messaging.pgq_sql.disposition": "ack",
        }
        assert [key(one) for one in inside] == [ids(span)]

    def test_one_span_per_call(self, client, spans):
        def handle(job):
            if job.attempt == 1 and job.payload == 0:
                raise ValueError

        client.enqueue_many("emails", list(range(20)))
        Worker(client, {"emails": traced(handle)}, concurrency=3).run(until_idle=True)
        runs = spans.named("process emails")
        assert len(runs) == 21
        assert len(spans.all()) == 22
        # All spans belong to the producer's trace.
        assert {ids(span)[0] for span in runs} == {ids(spans.one("send emails"))[0]}

    def test_without_a_context_each_job_is_a_trace(self, client, database, spans):
        with Client(database) as plain:
            plain.enqueue_many("emails", [1, 2], headers=[None, {"traceparent": "nonsense"}])
        drain(client, {"emails": traced(Record())})
        runs = spans.named("process emails")
        assert [span.parent for span in runs] == [None, None]
        assert len({ids(span)[0] for span in runs}) == 2

    def test_ambient_span_is_linked(self, client, spans):
        client.enqueue("emails")
        with tracing._tracer.start_as_current_span("around") as around:
            drain(client, {"emails": traced(Record())})
            assert trace.get_current_span() is around
        span = spans.one("process emails")
        assert links(span) == [ids(spans.one("send emails")), key(around.get_span_context())]
        assert span.parent is not None
        assert key(span.parent) == ids(spans.one("send emails"))

    @pytest.mark.parametrize(
        ("error", "disposition"),
        [
            (Retry(), "retry"),
            (Snooze(timedelta(hours=1)), "snooze"),
            (PauseGroup(timedelta(hours=1)), "pause_group"),
            (PauseLimit("api", timedelta(hours=1)), "pause_limit"),
        ],
        ids=["Retry", "Snooze", "PauseGroup", "PauseLimit"],
    )
    def test_retry_and_snooze_are_not_errors(self, client, spans, error, disposition):
        def handle(job):
            raise error

        client.enqueue("emails", max_attempts=1)
        drain(client, {"emails": traced(handle)})
        span = spans.one("process emails")
        assert span.status.status_code == StatusCode.UNSET
        assert attributes(span)["messaging.pgq_sql.disposition"] == disposition
        assert ERROR_TYPE not in attributes(span)
        assert list(span.events) == []

    @pytest.mark.parametrize(
        ("error", "kind", "text"),
        [
            (ValueError("no address"), "ValueError", "no address"),
            (DeadLetter("no address"), f"{DeadLetter.__module__}.DeadLetter", "no address"),
        ],
        ids=["ValueError", "DeadLetter"],
    )
    def test_an_exception_is_an_error(self, client, spans, error, kind, text):
        def handle(job):
            raise error

        client.enqueue("emails", max_attempts=1)
        assert drain(client, {"emails": traced(handle)}).dead == 1
        span = spans.one("process emails")
        assert span.status.status_code == StatusCode.ERROR
        assert span.status.description == text
        assert attributes(span)[ERROR_TYPE] == kind
        (event,) = span.events
        assert event.attributes is not None
        assert "in handle" in str(event.attributes["exception.stacktrace"])
        disposition = attributes(span).get("messaging.pgq_sql.disposition")
        assert disposition == ("dead_letter" if isinstance(error, DeadLetter) else None)

    @pytest.mark.parametrize(
        "error",
        [
            Retry(),
            Snooze(timedelta(hours=1)),
            PauseGroup(timedelta(hours=1)),
            DeadLetter("no address"),
            AbandonLease(),
        ],
        ids=lambda error: type(error).__name__,
    )
    @pytest.mark.parametrize("returned", [False, True], ids=["raised", "returned for a batch"])
    def test_an_outcome_in_a_group_is_like_a_bare_one(self, client, spans, error, returned):
        def handle(work):
            job = work[0] if returned else work
            inner = ExceptionGroup("inner", [error])
            outcome = ExceptionGroup("outer", [inner]) if job.payload == "wrapped" else error
            if returned:
                return [outcome]
            raise outcome

        def summary(span):
            found = attributes(span)
            disposition = found.get("messaging.pgq_sql.disposition")
            status = span.status.status_code, span.status.description
            return disposition, status, found.get(ERROR_TYPE), len(span.events)

        client.enqueue_many("emails", ["bare", "wrapped"], max_attempts=1)
        consumer = BatchConsumer(traced(handle), size=1) if returned else traced(handle)
        drain(client, {"emails": consumer})
        bare, wrapped = spans.named("process emails")
        assert summary(wrapped) == summary(bare)

    def test_the_status_names_the_cause_of_a_group(self, client, spans):
        def handle(job):
            raise ExceptionGroup("several", [OSError("disk is full")])

        client.enqueue("emails", max_attempts=1)
        drain(client, {"emails": traced(handle)})
        (span,) = spans.named("process emails")
        assert span.status.description == "several (1 sub-exception): OSError: disk is full"

    def test_exception_whose_str_raises(self, client, spans):
        class OddError(Exception):
            def __str__(self):
                raise SystemExit

        def handle(job):
            raise OddError

        client.enqueue("emails", max_attempts=1)
        (run,) = drain(client, {"emails": traced(handle)}).runs
        assert isinstance(run.exception, OddError)
        span = spans.one("process emails")
        assert span.status.status_code == StatusCode.ERROR
        assert attributes(span)[ERROR_TYPE].endswith("OddError")

    def test_stored_traceback_ends_in_handler(self, client):
        def handle(job):
            raise ValueError("boom")

        client.enqueue("emails", max_attempts=1)
        (run,) = drain(client, {"emails": traced(handle)}).runs
        assert run.error is not None
        assert run.error.startswith("ValueError: boom\n")
        assert run.error.endswith('raise ValueError("boom")\nValueError: boom')


class TestBatch:
    def test_links(self, client, spans, database):
        client.enqueue("emails", 1)
        client.enqueue("emails", 2)
        with Client(database) as plain:
            plain.enqueue("emails", 3)
        jobs = client.claim("emails", "me", 3)

        def handle(batch):
            return [job.payload for job in batch]

        assert traced(handle)(jobs) == [1, 2, 3]
        span = spans.one("process emails")
        assert span.parent is None
        assert links(span) == [ids(sent) for sent in spans.named("send emails")]
        assert [dict(link.attributes or {}) for link in span.links] == [
            {conventions.MESSAGING_MESSAGE_ID: str(job.job_id)} for job in jobs[:2]
        ]
        assert attributes(span)[conventions.MESSAGING_BATCH_MESSAGE_COUNT] == 3
        assert conventions.MESSAGING_MESSAGE_ID not in attributes(span)
        assert span.status.status_code == StatusCode.UNSET

    def test_in_a_worker(self, client, spans):
        def handle(batch):
            with batch.transaction():
                assert trace.get_current_span().is_recording()

        client.enqueue_many("emails", [1, 2, 3])
        consumer = BatchConsumer(traced(handle), size=10)
        assert Worker(client, {"emails": consumer}).run(until_idle=True).acked == 3
        assert links(spans.one("process emails")) == 3 * [ids(spans.one("send emails"))]

    def test_in_an_async_worker(self, database, spans):
        async def handle(batch):
            await asyncio.sleep(0)
            assert trace.get_current_span().is_recording()

        async def main():
            async with TracedAsyncClient(database) as client:
                await client.create_queue("emails")
                await client.enqueue_many("emails", [1, 2, 3])
                consumer = BatchConsumer(traced(handle), size=10)
                worker = AsyncWorker(client, {"emails": consumer})
                return (await worker.run(until_idle=True)).acked

        assert asyncio.run(main()) == 3
        assert len(spans.one("process emails").links) == 3

    def test_returned_exceptions(self, client, spans):
        client.enqueue_many("emails", [1, 2, 3])
        jobs = client.claim("emails", "me", 3)
        errors = [None, Retry(), ValueError("no")]
        assert traced(lambda _: errors)(jobs) is errors
        span = spans.one("process emails")
        assert span.status.status_code == StatusCode.ERROR
        (event,) = span.events
        assert event.attributes is not None
        assert event.attributes[conventions.MESSAGING_MESSAGE_ID] == str(jobs[2].job_id)

    def test_an_exception(self, client, spans):
        client.enqueue_many("emails", [1])
        jobs = client.claim("emails", "me", 3)

        def handle(batch):
            raise ValueError

        with pytest.raises(ValueError, match=r"^$"):
            traced(handle)(jobs)
        assert spans.one("process emails").status.status_code == StatusCode.ERROR


class TestAsync:
    def test_a_job_from_end_to_end(self, database, spans):
        seen = []

        async def handle(job):
            await asyncio.sleep(0)
            seen.append((job.payload, trace.get_current_span().get_span_context()))

        async def main():
            async with TracedAsyncClient(database) as client:
                await client.create_queue("emails")
                async with await psycopg.AsyncConnection.connect(database) as conn:
                    for n in range(5):
                        await client.enqueue("emails", n, conn=conn)
                await AsyncWorker(client, {"emails": traced(handle)}).run(until_idle=True)
                assert not trace.get_current_span().get_span_context().is_valid

        asyncio.run(main())
        sent, runs = spans.named("send emails"), spans.named("process emails")
        assert [span.parent and key(span.parent) for span in runs] == [ids(one) for one in sent]
        assert sorted((n, key(found)) for n, found in seen) == [
            (n, ids(span)) for n, span in enumerate(runs)
        ]

    def test_a_cancelled_handler(self, database, spans):
        async def main():
            began = asyncio.Event()

            async def handle(job):
                began.set()
                await asyncio.Event().wait()

            async with TracedAsyncClient(database) as client:
                await client.create_queue("emails")
                await client.enqueue_many("emails", [1])
                worker = AsyncWorker(
                    client, {"emails": traced(handle)}, drain_timeout=timedelta(seconds=0)
                )
                running = asyncio.create_task(worker.run())
                await asyncio.wait_for(began.wait(), 60)
                worker.stop()
                await running

        asyncio.run(main())
        span = spans.one("process emails")
        assert span.status.status_code == StatusCode.ERROR
        assert attributes(span)[ERROR_TYPE] == "asyncio.exceptions.CancelledError"

    def test_rejected_enqueue_sets_error(self, database, spans):
        async def main():
            async with TracedAsyncClient(database) as client:
                with pytest.raises(QueueNotFound):
                    await client.enqueue("nowhere")

        asyncio.run(main())
        assert spans.one("send nowhere").status.status_code == StatusCode.ERROR

    def test_callable_object(self, database, spans):
        class Handler:
            async def __call__(self, _):
                await asyncio.sleep(0)
                assert trace.get_current_span().is_recording()

        async def main():
            async with AsyncClient(database) as client:
                await client.create_queue("emails")
                await client.enqueue("emails")
                worker = AsyncWorker(client, {"emails": traced(Handler())})
                return (await worker.run(until_idle=True)).acked

        assert asyncio.run(main()) == 1
        assert spans.one("process emails").status.status_code == StatusCode.UNSET


def test_the_guides_example(client, spans, database, monkeypatch):
    (example,) = re.findall(
        r"^```python\n# traces.py\n(.*?)^```", GUIDE.read_text(), re.MULTILINE | re.DOTALL
    )
    monkeypatch.setenv("PGQ_DSN", database)
    exec(compile(example, "traces.py", "exec"), {})
    assert [span.name for span in spans.all()] == ["send emails", "process emails"]


def test_the_tasks_of_the_guide_may_be_sync_or_async(client, database, spans):
    source = re.search(r"`(Tasks\(.*\))`", GUIDE.read_text())[1]

    async def run():
        async with TracedAsyncClient(database) as async_client:
            clients = {"TracedClient": lambda: client, "TracedAsyncClient": lambda: async_client}
            tasks = eval(source, {"Tasks": Tasks, "traced": traced, **clients})

            @tasks.task(queue="emails")
            def first() -> None:
                current_job().set_progress(1)

            @tasks.task(queue="emails")
            async def second() -> None: ...

            first.enqueue()
            await second.async_enqueue()
            return await tasks.async_worker().run(until_idle=True)

    assert asyncio.run(run()).acked == 2
    assert len(spans.named("send emails")) == len(spans.named("process emails")) == 2


def test_traced_preserves_handler_kind(database):

    async def handle(job):
        """A docstring to preserve."""

    assert traced(handle).__doc__ == handle.__doc__
    wrong = traced(handle)
    with Client(database) as client, pytest.raises(TypeError, match="requires an AsyncWorker"):
        Worker(client, {"emails": wrong})
    not_callable = Consumer(handle)
    with pytest.raises(TypeError, match="handler must be a function"):
        traced(not_callable)
