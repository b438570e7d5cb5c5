"""Records OpenTelemetry spans and reads their ids, links and attributes."""

from contextlib import contextmanager

from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from pgq_sql import tracing


class Spans:
    """The spans that have finished so far."""

    def __init__(self, exporter):
        self.exporter = exporter

    def all(self):
        return list(self.exporter.get_finished_spans())

    def one(self, name):
        (span,) = self.named(name)
        return span

    def named(self, name):
        return [span for span in self.all() if span.name == name]


@contextmanager
def recording(monkeypatch):
    """Record spans by replacing the tracer, because the global provider can be set only once."""
    exporter = InMemorySpanExporter()
    provider = TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    monkeypatch.setattr(tracing, "_tracer", provider.get_tracer("pgq_sql"))
    yield Spans(exporter)
    provider.shutdown()


def ids(span):
    return key(span.context)


def key(found):
    return found.trace_id, found.span_id


def links(span):
    return [key(link.context) for link in span.links]


def attributes(span):
    return dict(span.attributes or {})


def carried(job):
    """Return the trace id and span id in a job's traceparent header."""
    assert job.headers is not None
    _, trace_id, span_id, _ = job.headers["traceparent"].split("-")
    return int(trace_id, 16), int(span_id, 16)
