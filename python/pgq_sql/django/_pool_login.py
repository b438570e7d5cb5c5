"""Finds the login that the options of Django's pool add to an entry of `DATABASES`."""

from __future__ import annotations

from collections.abc import Mapping

import psycopg
from django.core.exceptions import ImproperlyConfigured
from django.db.backends.base.base import BaseDatabaseWrapper

from .._schema import _install

# Django sets the pool's `kwargs` and `configure` itself, and fails if the settings have them.
_LOGIN_OPTIONS = frozenset({"connection_class", "conninfo"})


def pool_parameters(connection: BaseDatabaseWrapper) -> dict[str, str]:
    """Connect as the pool would and return libpq's parameters, if its options can change them."""
    pool = connection.settings_dict["OPTIONS"].get("pool")
    if not isinstance(pool, Mapping) or _LOGIN_OPTIONS.isdisjoint(pool):
        return {}
    kind, conninfo = pool.get("connection_class", psycopg.Connection), pool.get("conninfo", "")
    dsn = conninfo() if callable(conninfo) else conninfo
    with (
        connection.wrap_database_errors,
        kind.connect(dsn, **connection.get_connection_params()) as conn,
    ):
        return {
            **conn.info.get_parameters(),
            "port": str(conn.info.port),
            "password": conn.info.password,
        }


def require_login_without_pool(connection: BaseDatabaseWrapper, dsn: str) -> None:
    """Raise ImproperlyConfigured if the pool can connect but `dsn` cannot."""
    try:
        if not pool_parameters(connection):
            return
    except Exception:  # the project's class may raise anything, and a worker must outlast an outage
        return
    try:
        _install.connect(dsn).close()
    except _install.Unreachable as error:
        raise ImproperlyConfigured(
            f"only the pool of database {connection.alias!r} can connect, but workers and commands"
            " do not use its connection_class or conninfo; supply the login in DATABASES, in a"
            f" password file or in the backend's get_connection_params. Without the pool: {error}"
        ) from error
