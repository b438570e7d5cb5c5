"""OpenTelemetry spans for enqueue calls and handler calls.

The trace context is stored in the job's headers, in W3C Trace Context format unless the application
has set another propagator. Names follow OpenTelemetry's messaging conventions.

* `TracedClient` and `TracedAsyncClient` create PRODUCER spans such as `send emails`. Each call
  creates one span and stores its context in every job. If the caller's headers already
  contain a context, it is kept and the span links to it.

* `traced(handler)` creates CONSUMER spans such as `process emails`. A job's span is a child of the
  producer's span and also links to it. A batch's span starts a new trace and links to the producer
  span of each job.

A redriven job keeps its context. Each job of a schedule starts a new trace. The attributes with the
prefix `messaging.pgq_sql.` are `attempt`, `task`, `outcome` (of an enqueue) and `disposition`. The
worker logs a failure after the span has ended, so that record has no trace id.

Any exception other than Retry, Snooze, PauseGroup, PauseLimit and JobWaiting sets the span's status
to error. `disposition` is `ack`, `retry`, `snooze`, `pause_group`, `pause_limit`, `wait`, `abandon`
or `dead_letter`.

An exception of a sampler, a span processor or a propagator is logged. It does not change the
outcome of the enqueue or the job. A killed process loses the spans that it has not exported.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any, TypeGuard

from opentelemetry import context as current
from opentelemetry import propagate, trace
from opentelemetry.context import Context
from opentelemetry.propagators.textmap import Getter
from opentelemetry.trace import Link, Span, SpanKind, Status, StatusCode
from opentelemetry.util.types import AttributeValue

from . import (
    AbandonLease,
    AsyncClient,
    Client,
    DeadLetter,
    Job,
    JobWaiting,
    PauseGroup,
    PauseLimit,
    Retry,
    Snooze,
)
from ._addon_support._decorators import HandlerT, Work, jobs_of, wrap_handler
from ._addon_support._recording import OnEnd, Recording, logging_failure
from ._db._caller_transaction import AsyncJoinable, Joinable
from ._text._task_names import shown_task
from .client._internal import Row
from .worker._job._outcomes import consists_of, deciding_member, members

# The traced SQL functions, and the argument (or key of a tree's root) with the destination.
SENDS = {
    "enqueue": "queue",
    "enqueue_many": "queue",
    "enqueue_tree": "queue",
    "enqueue_outbox": "queue",
    "publish": "topic",
}
BATCH = "messaging.batch.message_count"
MESSAGE_ID = "messaging.message.id"
OUTCOME = "messaging.pgq_sql.outcome"
"""The outcome of an enqueue: inserted, existing or replaced."""
ATTEMPT = "messaging.pgq_sql.attempt"
TASK = "messaging.pgq_sql.task"
"""The task name, if all jobs of the span have the same one."""
DISPOSITION = "messaging.pgq_sql.disposition"
"""The settlement that the handler requested, such as ack, retry or dead_letter."""

_RECORD_SPAN = "record a span"

_tracer = trace.get_tracer("pgq_sql", schema_url="https://opentelemetry.io/schemas/1.44.0")


class TracedClient(Client):
    """A `Client` that creates a span for each enqueue and stores its context in the jobs."""

    def _rows(self, conn: Joinable | None, function: str, **arguments: object) -> list[Row]:
        if function not in SENDS:
            return super()._rows(conn, function, **arguments)
        with Recording(_RECORD_SPAN, _sending(function, arguments)) as recording:
            rows = super()._rows(conn, function, **arguments)
            recording.result = rows
            return rows


class TracedAsyncClient(AsyncClient):
    """An `AsyncClient` that creates a span for each enqueue and stores its context in the jobs."""

    async def _rows(
        self, conn: AsyncJoinable | None, function: str, **arguments: object
    ) -> list[Row]:
        if function not in SENDS:
            return await super()._rows(conn, function, **arguments)
        with Recording(_RECORD_SPAN, _sending(function, arguments)) as recording:
            rows = await super()._rows(conn, function, **arguments)
            recording.result = rows
            return rows


def traced(handler: HandlerT) -> HandlerT:
    """Decorate a handler to run each call in a new span, which becomes the current span.

    The handler may be sync or async, and may take a job or a batch. To set options, write
    `Consumer(traced(handler), ...)`.
    """
    return wrap_handler(handler, _RECORD_SPAN, _processing)


@contextmanager
def _sending(function: str, arguments: dict[str, object]) -> Iterator[OnEnd]:
    """Start a producer span, and add its context to the headers."""
    tree = arguments.get("tree")
    destination = (tree if isinstance(tree, dict) else arguments).get(SENDS[function])
    places = _header_places(function, arguments)
    own = [_span_context(_extract_context(holder[key])) for holder, key in places]
    links = [Link(one) for one in own if one is not None]
    many = function in {"enqueue_many", "enqueue_tree"}
    attributes: dict[str, AttributeValue] = {BATCH: len(places)} if many else {}
    attributes |= _task_attribute(holder[key] for holder, key in places)
    with _span("send", str(destination), SpanKind.PRODUCER, attributes, links) as span:
        carrier: dict[str, str] = {}
        with logging_failure("store a trace context"):
            propagate.inject(carrier)
        for (holder, key), found in zip(places, own, strict=True):
            if carrier and found is None:
                holder[key] = _merge_headers(carrier, holder[key])

        def on_end(rows: Sequence[Row], error: BaseException | None) -> None:
            if error is not None:
                _record_error(span, error)
            elif function == "enqueue":
                job_id, outcome = rows[0]
                span.set_attributes({MESSAGE_ID: str(job_id), OUTCOME: outcome})
            elif function == "publish":
                span.set_attribute(BATCH, rows[0][0])

        yield on_end


def _header_places(function: str, arguments: dict[str, object]) -> list[tuple[Any, str | int]]:
    """Return the container and key of each job's headers. No container belongs to the caller.

    Arguments of the wrong type are skipped, for the client or the server to reject.
    """
    if function == "enqueue_tree":
        return [(node, "headers") for node in _nodes(arguments["tree"])]
    arguments.setdefault("headers", None)
    if function != "enqueue_many":
        return [(arguments, "headers")]
    given, payloads = arguments["headers"], arguments["payloads"]
    if given is None and _is_list(payloads):
        given = [None] * len(payloads)
    if not _is_list(given):
        return []
    headers = arguments["headers"] = list(given)
    return [(headers, index) for index in range(len(headers))]


def _nodes(tree: object) -> Iterator[dict[str, object]]:
    """Yield the nodes of a tree that `plain_tree` has copied, each with the key `headers`."""
    if isinstance(tree, dict):
        tree.setdefault("headers", None)
        yield tree
        if isinstance(children := tree.get("children"), list):
            for child in children:
                yield from _nodes(child)


@contextmanager
def _processing(work: Work) -> Iterator[OnEnd]:
    """Start a consumer span that continues the trace in the headers."""
    jobs = jobs_of(work)
    single = isinstance(work, Job)
    attributes: dict[str, AttributeValue] = (
        {MESSAGE_ID: str(jobs[0].job_id), ATTEMPT: jobs[0].attempt}
        if single
        else {BATCH: len(jobs)}
    )
    attributes |= _task_attribute(job.headers for job in jobs)
    contexts = [_extract_context(job.headers) for job in jobs]
    links = [
        Link(found, None if single else {MESSAGE_ID: str(job.job_id)})
        for job, context in zip(jobs, contexts, strict=True)
        if (found := _span_context(context)) is not None
    ]
    # If the worker was started inside a span, link to that span instead of making it the parent.
    if (ambient := trace.get_current_span().get_span_context()).is_valid:
        links.append(Link(ambient))
    token = current.attach(contexts[0] if single else Context())
    try:
        with _span("process", jobs[0].queue, SpanKind.CONSUMER, attributes, links) as span:

            def on_end(result: object, error: BaseException | None) -> None:
                if error is not None:
                    if (disposition := _disposition(error)) is not None:
                        span.set_attribute(DISPOSITION, disposition)
                    _record_unless_deferred(span, error)
                elif single:
                    span.set_attribute(DISPOSITION, "ack")
                elif isinstance(result, Sequence):
                    for job, one in zip(jobs, result, strict=False):
                        if isinstance(one, BaseException):
                            _record_unless_deferred(span, one, {MESSAGE_ID: str(job.job_id)})

            yield on_end
    finally:
        current.detach(token)


@contextmanager
def _span(
    operation: str,
    queue: str,
    kind: SpanKind,
    attributes: Mapping[str, AttributeValue],
    links: Sequence[Link],
) -> Iterator[Span]:
    attributes = {
        "messaging.system": "pgq_sql",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation,
        "messaging.destination.name": queue,
        **attributes,
    }
    with ExitStack() as stack:
        # If the span cannot start, the caller still passes on the trace context and its baggage.
        span: Span = trace.INVALID_SPAN
        with logging_failure("start a span"):
            span = stack.enter_context(
                _tracer.start_as_current_span(
                    f"{operation} {queue}",
                    kind=kind,
                    attributes=attributes,
                    links=links,
                    record_exception=False,
                    set_status_on_exception=False,
                )
            )
        yield span


def _task_attribute(headers: Iterable[object]) -> dict[str, AttributeValue]:
    names = set(map(shown_task, headers))
    return {TASK: name} if len(names) == 1 and (name := names.pop()) else {}


def _is_list(value: object) -> TypeGuard[Sequence[object]]:
    return isinstance(value, Sequence) and not isinstance(value, str | bytes)


def _disposition(error: BaseException) -> str | None:
    match deciding_member(error):
        case Retry():
            return "retry"
        case PauseGroup():
            return "pause_group"
        case PauseLimit():
            return "pause_limit"
        case Snooze():
            return "snooze"
        case DeadLetter():
            return "dead_letter"
        case AbandonLease():
            return "abandon"
    return "wait" if consists_of(error, JobWaiting) else None


def _record_unless_deferred(
    span: Span, error: BaseException, attributes: Mapping[str, AttributeValue] | None = None
) -> None:
    if len(inner := members(error)) == 1 and isinstance(inner[0], DeadLetter | AbandonLease):
        error = inner[0]
    if not consists_of(error, Retry, Snooze, JobWaiting):
        _record_error(span, error, attributes)


def _record_error(
    span: Span, error: BaseException, attributes: Mapping[str, AttributeValue] | None = None
) -> None:
    kind = type(error)
    module = "" if kind.__module__ == "builtins" else f"{kind.__module__}."
    span.set_attribute("error.type", f"{module}{kind.__qualname__}")
    try:
        text = str(error)
        span.record_exception(error, attributes)
    except BaseException:
        # str(error) can raise, and that must not replace the handler's exception.
        text = "(message unavailable)"
    from .worker._job._error_text import with_causes  # only now, so that producers start faster

    span.set_status(Status(StatusCode.ERROR, with_causes(text, error)))


class _HeaderGetter(Getter[Mapping[str, object]]):
    """Reads string values from job headers, which may contain any JSON."""

    def get(self, carrier: Mapping[str, object], key: str) -> list[str] | None:
        value = carrier.get(key)
        return [value] if isinstance(value, str) else None

    def keys(self, carrier: Mapping[str, object]) -> list[str]:
        return list(carrier)


_HEADER_GETTER = _HeaderGetter()


def _extract_context(headers: object) -> Context:
    """Return the trace context in `headers`, or an empty context if there is no valid one."""
    context = Context()
    if isinstance(headers, Mapping):
        with logging_failure("read a trace context"):
            context = propagate.extract(headers, context, _HEADER_GETTER)
    return context


def _span_context(context: Context) -> trace.SpanContext | None:
    found = trace.get_current_span(context).get_span_context()
    return found if found.is_valid else None


def _merge_headers(carrier: Mapping[str, str], headers: object) -> object:
    if headers is None:
        return dict(carrier)
    return {**carrier, **headers} if isinstance(headers, Mapping) else headers
