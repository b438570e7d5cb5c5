"""The commands for topics: publish, and who listens."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Annotated, Any, cast

import typer

from .._schema import _install
from ..client._views import view_rows
from ..words import DedupMode
from ._base import AsJson, Dsn, Schema, opened
from ._enqueue import _duration, _integer, _one_payload
from ._output import counted, print_json, print_table
from ._parsing import dedup_mode, instant, json_object

Pattern = Annotated[
    str,
    typer.Argument(
        metavar="PATTERN", help="Words with dots: * is one word, # any number: 'orders.*.paid'."
    ),
]
Queue = Annotated[str, typer.Argument(metavar="QUEUE", help="The name of the queue.")]


def publish(
    topic: Annotated[str, typer.Argument(metavar="TOPIC", help="Words with dots: orders.eu.paid.")],
    payload: Annotated[
        str | None,
        typer.Argument(metavar="PAYLOAD", help="JSON; - reads it from stdin. Default: {}."),
    ] = None,
    priority: Annotated[int | None, _integer("Higher runs first.")] = None,
    delay: Annotated[timedelta | None, _duration("Run so long from now.")] = None,
    run_at: Annotated[
        datetime | None,
        typer.Option(parser=instant, metavar="INSTANT", help="Run then: 2030-01-31T12:00:00Z."),
    ] = None,
    group_key: Annotated[
        str | None, typer.Option(help="Jobs of a queue with the same one run in their order.")
    ] = None,
    headers: Annotated[
        Any, typer.Option(parser=json_object, metavar="JSON", help="An object beside the payload.")
    ] = None,
    dedup_key: Annotated[
        str | None, typer.Option(help="One live job of each queue has this key.")
    ] = None,
    dedup_mode: Annotated[
        str | None,
        typer.Option(
            parser=dedup_mode,
            metavar="MODE",
            help="ignore keeps the old job, replace this one, debounce this one after a quiet.",
        ),
    ] = None,
    dedup_for: Annotated[
        timedelta | None,
        _duration("The key is held for so long; with debounce: run after so long a quiet."),
    ] = None,
    dedup_max_wait: Annotated[
        timedelta | None, _duration("With debounce: no longer than so long after the first.")
    ] = None,
    expires_in: Annotated[
        timedelta | None, _duration("Dead if not finished so long after its run time.")
    ] = None,
    strict: Annotated[bool, typer.Option("--strict", help="Fail if nobody listens.")] = False,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Put a job into each queue that listens to a topic."""
    read = _one_payload(payload)
    with opened(dsn, schema, "producer") as client:
        reached = client.publish(
            topic,
            read,
            priority=priority,
            delay=delay,
            run_at=run_at,
            group_key=group_key,
            headers=headers,
            dedup_key=dedup_key,
            dedup_mode=cast("DedupMode | None", dedup_mode),
            dedup_for=dedup_for,
            dedup_max_wait=dedup_max_wait,
            expires_in=expires_in,
            strict=strict,
        )
    if as_json:
        print_json({"topic": topic, "queues": reached})
    else:
        print(f"{counted(reached, 'queue')} reached")


def subscriptions(
    topic: Annotated[
        str | None, typer.Option(help="Only those that would get what is published there.")
    ] = None,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """List which queues listen to which topics."""
    with opened(dsn, schema, "observer") as client:
        if topic is None:
            query = "select pattern, queue from {schema}.subscriptions order by pattern, queue"
            found = [(str(pattern), str(queue)) for pattern, queue in view_rows(client, query)]
        else:
            found = sorted((route.pattern, route.queue) for route in client.test_routing(topic))
    if as_json:
        print_json([{"pattern": pattern, "queue": queue} for pattern, queue in found])
    else:
        print_table(("pattern", "queue"), found, none="nobody listens")


def subscribe(
    pattern: Pattern,
    queue: Queue,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Let a queue have a job for what is published under matching topics."""
    with opened(dsn, schema, "admin") as client:
        changed = client.subscribe(pattern, queue)
    _told(pattern, queue, changed, "listens" if changed else "listened already", as_json)


def unsubscribe(
    pattern: Pattern,
    queue: Queue,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Take a pattern back from a queue; the jobs that it has stay."""
    with opened(dsn, schema, "admin") as client:
        changed = client.unsubscribe(pattern, queue)
    _told(pattern, queue, changed, "listens no more" if changed else "did not listen", as_json)


def _told(pattern: str, queue: str, changed: bool, what: str, as_json: bool) -> None:
    if as_json:
        print_json({"pattern": pattern, "queue": queue, "changed": changed})
    else:
        print(f'queue "{queue}" {what} to {pattern}')


looking = (subscriptions,)
acting = (publish, subscribe, unsubscribe)
