"""Keeps a read about some queues from waiting for a router's other shards.

A router sends a view, or a function without a queue, to every shard. Its function `_targets` omits
the shards that a setting excludes.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from . import Client
from ._internal import joining

# The setting ends with the transaction, so a pooler cannot pass it to another client.
_SET_SCOPE = "select pg_catalog.set_config('pgq_sql.read_queues', %(queues)s::text[]::text, true)"


@contextmanager
def on_shards_of(client: Client, *queues: str | None) -> Iterator[Client]:
    """Yield a client that reads only the shards of these queues, or all shards if none is named.

    Use it only to read. Catch errors outside the block, which can be a transaction.
    """
    if not any(queues) or not client.is_router():
        yield client
        return
    with client._database.transaction() as conn:
        scoped = joining(client, lambda: conn)
        scoped._database.query(_SET_SCOPE, queues=list(queues))
        yield scoped
