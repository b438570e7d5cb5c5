"""Commands for publish and subscribe."""

from __future__ import annotations

from typing import Annotated

import typer

from .._schema import _install
from ..client._internal import database_of
from . import _options
from ._base import AsJson, Dsn, Schema, open_client
from ._output import pluralize, print_json
from ._payloads import payload_limit, read_payload
from ._tables import print_table

Pattern = Annotated[
    str,
    typer.Argument(
        metavar="PATTERN", help="Pattern such as 'orders.*.paid': * matches one word, # any number."
    ),
]


def publish(
    topic: Annotated[str, typer.Argument(metavar="TOPIC", help="Topic, such as orders.eu.paid.")],
    payload: _options.Payload = None,
    priority: _options.Priority = None,
    delay: _options.Delay = None,
    run_at: _options.RunAt = None,
    group_key: _options.GroupKey = None,
    headers: _options.Headers = None,
    dedup_key: _options.DedupKey = None,
    dedup_mode: _options.DedupMode = None,
    dedup_for: _options.DedupFor = None,
    dedup_max_wait: _options.DedupMaxWait = None,
    dedup_aligned: _options.DedupAligned = False,
    dedup_offset: _options.DedupOffset = None,
    suspended: _options.Suspended = False,
    external_id: _options.ExternalId = None,
    expires_in: _options.ExpiresIn = None,
    keep_done: _options.KeepDone = None,
    max_run_time: _options.MaxRunTime = None,
    strict: Annotated[bool, typer.Option("--strict", help="Fail if no queue subscribes.")] = False,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Add a job to each queue that subscribes to a topic."""
    value = read_payload(payload, payload_limit(dsn, schema))
    with open_client(dsn, schema, "producer") as client:
        count = client.publish(
            topic,
            value,
            priority=priority,
            delay=delay,
            run_at=run_at,
            group_key=group_key,
            headers=headers,
            dedup_key=dedup_key,
            dedup_mode=dedup_mode,
            dedup_for=dedup_for,
            dedup_max_wait=dedup_max_wait,
            expires_in=expires_in,
            keep_done=keep_done,
            max_run_time=max_run_time,
            external_id=external_id,
            suspended=suspended or None,
            dedup_aligned=dedup_aligned or None,
            dedup_offset=dedup_offset,
            strict=strict,
        )
    if as_json:
        print_json({"topic": topic, "queues": count})
    else:
        print(f"published to {pluralize(count, 'queue')}")


def subscriptions(
    topic: Annotated[
        str | None, typer.Option(help="Select the subscriptions that match this topic.")
    ] = None,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """List the topic subscriptions."""
    with open_client(dsn, schema, "observer") as client:
        if topic is None:
            query = "select pattern, queue from {schema}.subscriptions order by pattern, queue"
            found = [
                (str(pattern), str(queue)) for pattern, queue in database_of(client).query(query)
            ]
        else:
            found = sorted((route.pattern, route.queue) for route in client.test_routing(topic))
    if as_json:
        print_json([{"pattern": pattern, "queue": queue} for pattern, queue in found])
    else:
        print_table(("pattern", "queue"), found, if_empty="no matching subscriptions")


def subscribe(
    pattern: Pattern,
    queue: _options.Queue,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Subscribe a queue to the topics that match a pattern."""
    with open_client(dsn, schema, "admin") as client:
        changed = client.subscribe(pattern, queue)
    status = "subscribed to" if changed else "was already subscribed to"
    _print_change(pattern, queue, changed, status, as_json)


def unsubscribe(
    pattern: Pattern,
    queue: _options.Queue,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Remove a subscription. Jobs that are already in the queue are kept."""
    with open_client(dsn, schema, "admin") as client:
        changed = client.unsubscribe(pattern, queue)
    status = "unsubscribed from" if changed else "was not subscribed to"
    _print_change(pattern, queue, changed, status, as_json)


def _print_change(pattern: str, queue: str, changed: bool, status: str, as_json: bool) -> None:
    if as_json:
        print_json({"pattern": pattern, "queue": queue, "changed": changed})
    else:
        print(f'queue "{queue}" {status} {pattern}')
