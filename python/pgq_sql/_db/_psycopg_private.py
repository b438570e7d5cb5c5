"""All uses of private attributes of psycopg and psycopg_pool, which a new version may remove."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import cache
from typing import Any, Literal

from ._conninfo import AnyConnection, AsyncPool, Pool
from ._server_warnings import log


def share_prepared_statements(origin: AnyConnection, conn: AnyConnection) -> None:
    """Make two objects for one session use the same names for its prepared statements."""
    if hasattr(origin, "_prepared"):
        conn._prepared = origin._prepared
    else:
        conn.prepare_threshold = None  # its names could collide with those of `origin`


def pool_callback(
    pool: Pool | AsyncPool, name: Literal["configure", "check", "reset"]
) -> Callable[[Any], Any] | None:
    """Return the callback that a pool received as the argument `name`."""
    if not hasattr(pool, f"_{name}"):
        _warn_once(name)
    return getattr(pool, f"_{name}", None)


def idle_connections(pool: Pool | AsyncPool) -> Iterable[AnyConnection]:
    """Return the connections that a pool has not lent.

    Without `_pool`, a forked child keeps their sockets open, and a switchover does not mark them
    for replacement.
    """
    return getattr(pool, "_pool", ())


@cache
def _warn_once(callback: str) -> None:
    log.warning(
        "cannot read the pool's %s callback, so connections outside the pool do not run it;"
        " upgrade pgq_sql, or install an earlier version of psycopg_pool",
        callback,
    )
