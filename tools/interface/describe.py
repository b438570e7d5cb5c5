"""Describe everything that the record lists."""

from __future__ import annotations

from collections.abc import Sequence

import psycopg

from .catalog import describe_defaults, describe_sql
from .outputs import describe_outputs, describe_router_outputs
from .package import describe_package
from .text import Interface


def describe_installation(dsn: str) -> Interface:
    """Return the interface of the package and of an installation, which must have no queues."""
    with psycopg.connect(dsn, autocommit=True) as conn:
        in_sql = describe_sql(conn) | describe_defaults(conn)
    return in_sql | describe_package() | describe_outputs(dsn)


def describe_router(dsn: str, shard_dsns: Sequence[str]) -> Interface:
    """Return what a router adds to its shards, which must have no queues."""
    with psycopg.connect(dsn) as router, psycopg.connect(shard_dsns[0]) as shard:
        on_router, on_shard = describe_sql(router), describe_sql(shard)
    own = {name: parts for name, parts in on_router.items() if parts != on_shard.get(name)}
    found = own | describe_router_outputs(dsn, shard_dsns)
    return {f"router {name}": parts for name, parts in found.items()}
