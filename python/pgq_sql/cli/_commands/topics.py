"""Commands for publish and subscribe."""

from typing import Annotated

import typer

from ...client._internal import database_of
from .._command import Invocation, Result, command
from .._input.job_options import PublishOptions
from .._input.options import Payload, Queue
from .._input.payloads import payload_limit, read_payload
from .._output.tables import Table
from .._output.values import pluralize

Pattern = Annotated[
    str,
    typer.Argument(
        metavar="PATTERN", help="Pattern such as 'orders.*.paid': * matches one word, # any number."
    ),
]


@command("producer")
def publish(
    ctx: Invocation,
    topic: Annotated[str, typer.Argument(metavar="TOPIC", help="Topic, such as orders.eu.paid.")],
    payload: Payload = None,
    *,
    options: PublishOptions,
    strict: Annotated[bool, typer.Option("--strict", help="Fail if no queue subscribes.")] = False,
) -> Result:
    """Add a job to each queue that subscribes to a topic."""
    value = read_payload(payload, payload_limit(ctx.connect))
    count = ctx.client.publish(topic, value, strict=strict, **options)
    return Result({"topic": topic, "queues": count}, f"published to {pluralize(count, 'queue')}")


@command("observer")
def subscriptions(
    ctx: Invocation,
    topic: Annotated[
        str | None, typer.Option(help="Select the subscriptions that match this topic.")
    ] = None,
) -> Result:
    """List the topic subscriptions."""
    if topic is None:
        query = "select pattern, queue from {schema}.subscriptions order by pattern, queue"
        found = database_of(ctx.client).query(query)
    else:
        found = sorted((route.pattern, route.queue) for route in ctx.client.test_routing(topic))
    return Result(
        [{"pattern": pattern, "queue": queue} for pattern, queue in found],
        Table(("pattern", "queue"), found, if_empty="no matching subscriptions"),
    )


@command("admin")
def subscribe(ctx: Invocation, pattern: Pattern, queue: Queue) -> Result:
    """Subscribe a queue to a pattern of topics."""
    changed = ctx.client.subscribe(pattern, queue)
    status = "subscribed to" if changed else "was already subscribed to"
    return _result(pattern, queue, changed, status)


@command("admin")
def unsubscribe(ctx: Invocation, pattern: Pattern, queue: Queue) -> Result:
    """Remove a subscription.

    Jobs that are already in the queue are kept.
    """
    changed = ctx.client.unsubscribe(pattern, queue)
    status = "unsubscribed from" if changed else "was not subscribed to"
    return _result(pattern, queue, changed, status)


def _result(pattern: str, queue: str, changed: bool, status: str) -> Result:
    value = {"pattern": pattern, "queue": queue, "changed": changed}
    return Result(value, f'queue "{queue}" {status} {pattern}')
