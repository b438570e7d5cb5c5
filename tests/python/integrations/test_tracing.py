"""Producer spans, and the trace context stored with jobs."""

from datetime import timedelta

import psycopg
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from opentelemetry import baggage, context, trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.sampling import ALWAYS_OFF
from opentelemetry.semconv._incubating.attributes import messaging_attributes as conventions
from opentelemetry.semconv.attributes.error_attributes import ERROR_TYPE
from opentelemetry.trace import SpanKind, StatusCode

from pgq_sql import Client, InvalidArgument, QueueNotFound, tracing
from pgq_sql.testing import drain
from pgq_sql.tracing import TracedClient, traced
from support.integrations.spans import attributes, carried, ids, links, recording

VALID = f"00-{'1a' * 16}-{'2b' * 8}-01"


@pytest.fixture
def spans(monkeypatch):
    with recording(monkeypatch) as spans:
        yield spans


@pytest.fixture
def client(database, spans):
    with TracedClient(database) as client:
        client.create_queue("emails", retry_delay=timedelta(0))
        yield client


class TestEnqueue:
    def test_one(self, client, spans):
        enqueued = client.enqueue("emails", {"to": "ada"})
        span = spans.one("send emails")
        assert span.kind == SpanKind.PRODUCER
        assert span.status.status_code == StatusCode.UNSET
        assert attributes(span) == {
            conventions.MESSAGING_SYSTEM: "pgq_sql",
            conventions.MESSAGING_DESTINATION_NAME: "emails",
            conventions.MESSAGING_OPERATION_NAME: "send",
            conventions.MESSAGING_OPERATION_TYPE: "send",
            conventions.MESSAGING_MESSAGE_ID: str(enqueued.job_id),
            "messaging.pgq_sql.outcome": "inserted",
        }
        (job,) = client.claim("emails", "me")
        assert carried(job) == ids(span)
        assert links(span) == []

    def test_other_calls_create_no_span(self, client, spans):
        client.enqueue("emails")
        (job,) = client.claim("emails", "me")
        client.ack(job.job_id, job.token)
        assert len(spans.all()) == 1

    def test_many(self, client, spans):
        client.enqueue_many("emails", [1, 2], headers=[None, {"tenant": 7}])
        span = spans.one("send emails")
        assert span.kind == SpanKind.PRODUCER
        assert attributes(span)[conventions.MESSAGING_BATCH_MESSAGE_COUNT] == 2
        assert conventions.MESSAGING_MESSAGE_ID not in attributes(span)
        first, second = client.claim("emails", "me", 2)
        assert carried(first) == carried(second) == ids(span)
        assert second.headers is not None
        assert second.headers["tenant"] == 7

    @pytest.mark.parametrize("payloads", [[], [None], list(range(3))])
    def test_many_without_headers(self, client, spans, payloads):
        assert len(client.enqueue_many("emails", payloads)) == len(payloads)
        assert [carried(job) for job in client.claim("emails", "me", 9)] == len(payloads) * [
            ids(spans.one("send emails"))
        ]

    def test_publish(self, client, spans):
        client.create_queue("audit")
        for queue in ("emails", "audit"):
            client.subscribe("orders.*", queue)
        assert client.publish("orders.paid") == 2
        span = spans.one("send orders.paid")
        assert attributes(span)[conventions.MESSAGING_BATCH_MESSAGE_COUNT] == 2
        for queue in ("emails", "audit"):
            (job,) = client.claim(queue, "me")
            assert carried(job) == ids(span)

    def test_headers_are_kept(self, client):
        own = {"tenant": 7, "traceparent": "nonsense"}
        client.enqueue("emails", headers=own)
        (job,) = client.claim("emails", "me")
        assert job.headers == own
        assert own == {"tenant": 7, "traceparent": "nonsense"}

    def test_caller_context_is_kept_and_linked(self, client, spans):
        own = {"traceparent": VALID}
        client.enqueue("emails", headers=own)
        client.enqueue_many("emails", [1, 2], headers=[own, None])
        one, two, three = client.claim("emails", "me", 3)
        assert one.headers == two.headers == own
        single, many = spans.named("send emails")
        assert links(single) == links(many) == [(int("1a" * 16, 16), int("2b" * 8, 16))]
        assert carried(three) == ids(many)

    def test_baggage_is_propagated(self, client):
        token = context.attach(baggage.set_baggage("tenant", "seven"))
        try:
            client.enqueue("emails")
        finally:
            context.detach(token)
        seen = []
        drain(client, {"emails": traced(lambda _: seen.append(baggage.get_baggage("tenant")))})
        assert seen == ["seven"]
        assert baggage.get_baggage("tenant") is None

    def test_duplicate_key(self, client, spans):
        first = client.enqueue("emails", dedup_key="k")
        client.enqueue("emails", dedup_key="k")
        _, second = spans.named("send emails")
        assert attributes(second)["messaging.pgq_sql.outcome"] == "existing"
        assert attributes(second)[conventions.MESSAGING_MESSAGE_ID] == str(first.job_id)

    def test_in_the_callers_transaction(self, client, spans, database):
        with psycopg.connect(database) as conn:
            client.enqueue("emails", "kept", conn=conn)
            conn.commit()
            client.enqueue("emails", "rolled back", conn=conn)
            conn.rollback()
        (job,) = client.claim("emails", "me", 9)
        assert carried(job) == ids(spans.named("send emails")[0])

    def test_rejected_enqueue_sets_error(self, client, spans):
        with pytest.raises(QueueNotFound):
            client.enqueue("nowhere")
        span = spans.one("send nowhere")
        assert span.status.status_code == StatusCode.ERROR
        assert attributes(span)[ERROR_TYPE] == "pgq_sql.errors.QueueNotFound"
        assert [event.name for event in span.events] == ["exception"]

    @pytest.mark.parametrize(
        ("payloads", "headers"),
        [(5, None), ([1], 5), ([1], "x"), ([1], [5]), ([1, 2], [None]), ("x", None)],
    )
    def test_invalid_arguments_fail_as_without_tracing(self, client, database, payloads, headers):
        errors = []
        with Client(database) as plain:
            for one in (plain, client):
                with pytest.raises((TypeError, InvalidArgument)) as caught:
                    one.enqueue_many("emails", payloads, headers=headers)
                errors.append(caught.value)
        assert type(errors[0]) is type(errors[1])
        assert str(errors[0]) == str(errors[1])

    def test_without_a_sampled_trace(self, client, monkeypatch):
        """The sampling decision is propagated. Without an SDK, the headers are unchanged."""
        provider = TracerProvider(sampler=ALWAYS_OFF, shutdown_on_exit=False)
        monkeypatch.setattr(tracing, "_tracer", provider.get_tracer("pgq_sql"))
        client.enqueue("emails")
        monkeypatch.setattr(tracing, "_tracer", trace.NoOpTracer())
        client.enqueue("emails")
        client.enqueue_many("emails", [1], headers=[{"a": 1}])
        unsampled, *others = client.claim("emails", "me", 3)
        assert unsampled.headers is not None
        assert int(unsampled.headers["traceparent"][-2:], 16) & trace.TraceFlags.SAMPLED == 0
        assert [job.headers for job in others] == [None, {"a": 1}]


hexes = st.text("0123456789abcdefABCDEF-", max_size=60)
texts = st.text() | hexes | st.builds("00-{}-{}-{}".format, hexes, hexes, hexes)
non_strings = (
    st.none() | st.integers() | st.lists(st.integers()) | st.dictionaries(st.text(), st.text())
)
keys = st.sampled_from(["traceparent", "tracestate", "baggage"])


@pytest.mark.parametrize("value", ["", "00-x-y-z", None, 7, [1], {"a": "b"}])
def test_invalid_headers_have_no_context(value):
    headers = dict.fromkeys(["traceparent", "tracestate", "baggage"], value)
    assert tracing._span_context(tracing._extract_context(headers)) is None


@pytest.mark.lab
@settings(derandomize=True, deadline=None)
@given(st.dictionaries(keys, texts | st.just(VALID) | non_strings))
def test_arbitrary_headers_never_raise(headers):
    tracing._span_context(tracing._extract_context(headers))
    assert (
        tracing._merge_headers({"traceparent": VALID}, headers) == {"traceparent": VALID} | headers
    )
