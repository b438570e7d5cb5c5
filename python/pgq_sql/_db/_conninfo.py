"""Connection strings, and checks of connections and pools."""

from __future__ import annotations

import inspect
import os
import re
import select
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeAlias

import psycopg
from psycopg.conninfo import make_conninfo
from psycopg.pq import ConnStatus

from ._dsn_errors import parse_dsn
from ._test_guard import EnvironmentDsn

if TYPE_CHECKING:
    from psycopg_pool import AsyncConnectionPool, ConnectionPool

Connection: TypeAlias = "psycopg.Connection[Any]"
AnyConnection: TypeAlias = "psycopg.Connection[Any] | psycopg.AsyncConnection[Any]"
Pool: TypeAlias = "ConnectionPool[Any]"
AsyncPool: TypeAlias = "AsyncConnectionPool[Any]"
Login: TypeAlias = Callable[[], dict[str, Any]]
"""Returns the current user and password, which may be a short-lived token."""
Target: TypeAlias = Any
"""A client's first argument. Its public type omits the private `LateDsn` and `LoginTarget`."""

CONNECT_TIMEOUT = {"connect_timeout": 10}

# With the system's TCP defaults, a network that drops packets blocks a call for about 15 minutes.
# The connection string and PGCONNECT_TIMEOUT override these values.
DEFAULTS: dict[str, str | int] = {
    **CONNECT_TIMEOUT,
    "keepalives_idle": 15,
    "keepalives_interval": 5,
    "keepalives_count": 3,
    "tcp_user_timeout": 15_000,
    # Exchange text as UTF-8, regardless of the role's or the server's default.
    "client_encoding": "utf8",
}

SSL_MODES = ("verify-full", "verify-ca", "require", "prefer", "allow", "disable")

LOGIN = frozenset({"user", "password"})

LABEL_LENGTH = 55
"""The characters of a worker label that fit into the 63 bytes of `application_name`."""


class LateDsn:
    """The connection string of a client that was created before PGQ_DSN was set.

    The client's copies and workers share this object, so that they all use one database.
    """

    def __init__(self) -> None:
        self._kept: str | None = None

    def read(self) -> str:
        """Return the string of the first connection, or until then the current PGQ_DSN."""
        return EnvironmentDsn(os.environ.get("PGQ_DSN", "") if self._kept is None else self._kept)

    def keep(self, dsn: str) -> None:
        """Record that a connection was opened with this string."""
        if self._kept is None:
            self._kept = dsn


@dataclass(frozen=True, repr=False)  # the string may contain a password
class LoginTarget:
    """A connection string, and the function that supplies the login of each new connection."""

    dsn: str
    login: Login
    """Must be picklable, because a worker sends it to its child processes."""


def with_login(dsn: str, login: Login | None) -> Target:
    """Return the argument for a client that connects to `dsn`, with `login` if there is one."""
    return dsn if login is None else LoginTarget(dsn, login)


def with_defaults(conninfo: str | None, label: str | None = None) -> str:
    """Return the connection string of a client, with `DEFAULTS` and an application name."""
    # Default labels differ at their ends.
    name = f"pgq_sql {label[-LABEL_LENGTH:]}" if label else "pgq_sql"
    return make_conninfo(resolve_dsn(conninfo, DEFAULTS), fallback_application_name=name)


def resolve_dsn(conninfo: str | None, defaults: Mapping[str, str | int]) -> str:
    """Add `defaults` to a connection string. None selects PGQ_DSN or libpq's variables."""
    text = without_driver(os.environ.get("PGQ_DSN", "") if conninfo is None else conninfo)
    given = parse_dsn(text)
    missing = {name: value for name, value in defaults.items() if name not in given}
    if "PGCONNECT_TIMEOUT" in os.environ:
        missing.pop("connect_timeout", None)
    return make_conninfo(text, **missing)


def without_driver(dsn: str) -> str:
    """Remove the driver name from a SQLAlchemy URL, so that libpq accepts it."""
    return re.sub(r"^(postgres(?:ql)?)\+\w+://", r"\1://", dsn)


def with_address(conninfo: str, address: str) -> str:
    """Return a connection string with the login and options of `conninfo` for another server."""
    replaced = ("host", "hostaddr", "port", "dbname")
    kept = {key: one for key, one in parse_dsn(conninfo).items() if key not in replaced}
    given = parse_dsn(address)
    # An empty value selects libpq's default, and not that of the environment or a service file.
    location = {key: given.get(key, "") for key in replaced}
    modes = (given.get("sslmode"), kept.get("sslmode", os.environ.get("PGSSLMODE")))
    strictest = next((mode for mode in SSL_MODES if mode in modes), None)
    return make_conninfo("", **{**given, **kept, **location, "sslmode": strictest})


def is_alive(conn: AnyConnection) -> bool:
    """Return whether an idle connection appears to be open, without a round trip."""
    if conn.pgconn.status != ConnStatus.OK:
        return False
    return not _is_readable(conn.pgconn.socket) or not _closed_by_server(conn)


def _is_readable(descriptor: int) -> bool:
    if not hasattr(select, "poll"):
        return True  # unknown, so the caller must try to read
    poller = select.poll()
    poller.register(descriptor, select.POLLIN)
    return bool(poller.poll(0))


def _closed_by_server(conn: AnyConnection) -> bool:
    """Read pending input and return whether the server is closing the connection."""
    severities: list[str | None] = []

    def on_notice(notice: psycopg.errors.Diagnostic) -> None:
        severities.append(notice.severity_nonlocalized)

    conn.add_notice_handler(on_notice)
    try:
        # The first read receives the FATAL message. The second detects EOF, if it has arrived.
        for _ in range(2):
            conn.pgconn.consume_input()
            conn.pgconn.is_busy()  # parses the input; libpq reports an idle error as a notice
    except psycopg.OperationalError:
        return True
    finally:
        conn.remove_notice_handler(on_notice)
    return conn.pgconn.status != ConnStatus.OK or "FATAL" in severities


def options_for_dsn(dsn: str, pool_dsn: str, options: dict[str, Any]) -> dict[str, Any] | None:
    """Return the pool's options that also apply to `dsn`, or None if `dsn` names another user.

    These are the options that libpq does not know, and the login unless `dsn` has a password.
    """
    given, pooled = parse_dsn(without_driver(dsn)), parse_dsn(pool_dsn) | options
    if "user" in given and given["user"] != pooled.get("user"):
        return None
    excluded = {option.keyword.decode() for option in psycopg.pq.Conninfo.get_defaults()}
    if "password" not in given:
        excluded -= LOGIN
    return {name: value for name, value in pooled.items() if name not in excluded}


def is_null_pool(pool: Pool | AsyncPool) -> bool:
    """Return whether a pool keeps no idle connections."""
    from psycopg_pool import AsyncNullConnectionPool, NullConnectionPool

    return isinstance(pool, NullConnectionPool | AsyncNullConnectionPool)


def discard(conn: AnyConnection) -> None:
    """End a session. `close` may instead return the connection to its pool, still open."""
    conn.pgconn.finish()


def check_pool(pool: object, kind: str) -> None:
    """Raise TypeError unless `pool` behaves like the psycopg_pool class named `kind`."""
    is_async = inspect.iscoroutinefunction(getattr(pool, "close", None))
    # Connections, cursors and sessions have a `connection` too.
    lends = callable(getattr(pool, "connection", None)) and not hasattr(pool, "commit")
    if not lends or is_async != kind.startswith("Async"):
        raise TypeError(
            f"conninfo must be a connection string or psycopg_pool.{kind},"
            f" not {type(pool).__module__}.{type(pool).__qualname__}."
            " A connection or session belongs in each call, as in enqueue(..., conn=connection)."
        )
