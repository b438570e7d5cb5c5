"""All uses of private attributes of psycopg and psycopg_pool, which a new version may remove."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from typing import Any, Literal

from ..errors import VersionMismatch
from ._conninfo import AnyConnection, AsyncPool, Pool


def share_prepared_statements(origin: AnyConnection, conn: AnyConnection) -> None:
    """Make two objects for one session use the same names for its prepared statements."""
    conn._prepared = _attribute(origin, "_prepared", "psycopg")


def pool_callback(
    pool: Pool | AsyncPool, name: Literal["configure", "check", "reset"]
) -> Callable[[Any], Any] | None:
    """Return the callback that a pool received as the argument `name`."""
    callback: Callable[[Any], Any] | None = _attribute(pool, f"_{name}", "psycopg_pool")
    return callback


def idle_connections(pool: Pool | AsyncPool) -> Iterable[AnyConnection]:
    """Return the connections that a pool has not lent."""
    connections: Iterable[AnyConnection] = _attribute(pool, "_pool", "psycopg_pool")
    return connections


def _attribute(owner: object, name: str, library: str) -> Any:
    try:
        return getattr(owner, name)
    except AttributeError:
        version = getattr(sys.modules.get(library), "__version__", "(unknown version)")
        raise VersionMismatch(
            f"pgq_sql does not support {library} {version}:"
            f" {type(owner).__name__} has no attribute {name}",
            hint=f"Upgrade pgq_sql, or install an earlier version of {library}.",
        ) from None
