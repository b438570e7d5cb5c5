"""Looks up the names of queues and limits, to complete them and to correct a mistyped queue."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from threading import Thread

import psycopg

from .._db._conninfo import Target
from .._text._suggestions import suggest_queue
from ..client import Client
from ..client._internal import database_of
from ..errors import PgqError, QueueNotFound

COMPLETION_TIMEOUT, SUGGESTION_TIMEOUT = 1.0, 10.0
"""The number of seconds after which the names are no longer worth waiting for."""

Lookup = Callable[[Client], list[str]]


def queue_names(client: Client) -> list[str]:
    """Return the names of all queues in order."""
    return sorted(
        name for (name,) in database_of(client).query("select queue from {schema}.queues")
    )


def limit_names(client: Client) -> list[str]:
    """Return the names of all named limits."""
    return [one.name for one in client.limits()]


def _available_names(
    lookup: Lookup, target: Target | None, schema: str, timeout: float
) -> list[str]:
    """Return the names, or none if the database is slow, unreachable or does not show them."""
    names: list[str] = []

    def read() -> None:
        with suppress(PgqError, psycopg.Error, ValueError), Client(target, schema=schema) as client:
            names.extend(lookup(client))

    # A thread bounds the host lookup, the connection and the query together.
    thread = Thread(target=read, daemon=True)
    thread.start()
    thread.join(timeout)
    return names.copy()


def completions(lookup: Lookup, dsn: str, schema: str, prefix: str) -> list[str]:
    """Return the names that start with a prefix."""
    names = _available_names(lookup, dsn, schema, COMPLETION_TIMEOUT)
    return [name for name in names if name.startswith(prefix)]


@contextmanager
def suggesting_queue(target: Target | None, schema: str) -> Iterator[None]:
    """Add a note with the most similar existing name to a `QueueNotFound` error."""
    try:
        yield
    except QueueNotFound as error:
        names = _available_names(queue_names, target, schema, SUGGESTION_TIMEOUT)
        if suggestion := suggest_queue(error._queue, names):
            error._suggestion = suggestion
            error.add_note(suggestion)
        raise
