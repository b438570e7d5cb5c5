"""Runs statements through SQLAlchemy, Django, psycopg2 and asyncpg.

The statements come from `_records`, so all drivers accept and return the same values, whatever
adapters are registered with them. Every call uses the library's transaction, logs and exceptions.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Sequence
from functools import lru_cache
from typing import Any, TypeAlias

from ._records import ARGUMENT_OR_PERCENT, Texts
from ._server_warnings import logging_warnings
from ._session_binds import async_connection_of, connection_of

Fetch: TypeAlias = Callable[[str, Texts], Sequence[Any]]
"""Runs a statement that has psycopg placeholders and returns its rows."""
AsyncFetch: TypeAlias = Callable[[str, Texts], Awaitable[Sequence[Any]]]

# The placeholder and the literal percent sign of each PEP 249 or SQLAlchemy parameter style.
_STYLES = {
    "format": ("%s", "%"),  # pg8000 does not interpret % in a quoted identifier
    "numeric_dollar": ("${number}", "%"),
    "pyformat": ("%({name})s", "%%"),
}


def through_cursor(cursor: Callable[[], Any]) -> Fetch:
    """Return a fetch function for psycopg2, or for Django with any driver."""

    def fetch(text: str, values: Texts) -> Sequence[Any]:
        with cursor() as opened, logging_warnings(opened.connection):
            opened.execute(*_in_style("pyformat", text, values))
            rows: Sequence[Any] = opened.fetchall()
            return rows

    return fetch


def through_sqlalchemy(conn: Any) -> Fetch:
    """Return a fetch function for a SQLAlchemy Connection or Session."""

    def fetch(text: str, values: Texts) -> Sequence[Any]:
        connection = connection_of(conn) if is_session(conn) else conn
        call = _in_style(_style(connection.dialect), text, values)
        with logging_warnings(connection.connection.driver_connection):
            rows: Sequence[Any] = connection.exec_driver_sql(*call).all()
        return rows

    return fetch


def through_async_sqlalchemy(conn: Any) -> AsyncFetch:
    """Return a fetch function for a SQLAlchemy AsyncConnection or AsyncSession."""

    async def fetch(text: str, values: Texts) -> Sequence[Any]:
        connection = await async_connection_of(conn) if is_session(conn) else conn
        call = _in_style(_style(connection.dialect), text, values)
        with logging_warnings((await connection.get_raw_connection()).driver_connection):
            rows: Sequence[Any] = (await connection.exec_driver_sql(*call)).all()
        return rows

    return fetch


def through_asyncpg(conn: Any) -> AsyncFetch:
    """Return a fetch function for an asyncpg connection."""

    async def fetch(text: str, values: Texts) -> Sequence[Any]:
        statement, arguments = _in_style("numeric_dollar", text, values)
        rows: Sequence[Any] = await conn.fetch(statement, *arguments)
        return rows

    return fetch


def is_session(conn: object) -> bool:
    """Return whether `conn` is one of SQLAlchemy's kinds of session."""
    # Session and Connection both have a `connection` attribute, with different meanings.
    return hasattr(conn, "get_bind")


def _style(dialect: Any) -> str:
    if dialect.name != "postgresql":
        raise TypeError(f"conn must be connected to PostgreSQL, not {dialect.name}")
    style: str = dialect.paramstyle
    if style not in _STYLES:
        raise TypeError(f"the paramstyle of conn must be one of {', '.join(_STYLES)}, not {style}")
    return style


def _in_style(style: str, text: str, values: Texts) -> tuple[str, Any]:
    statement, names = _rewritten(style, text)
    return statement, values if style == "pyformat" else tuple(values[name] for name in names)


@lru_cache(maxsize=1024)
def _rewritten(style: str, text: str) -> tuple[str, list[str]]:
    """Return the statement in another parameter style, and the names of its arguments."""
    placeholder, percent = _STYLES[style]
    names: list[str] = []

    def rewrite(match: re.Match[str]) -> str:
        if match[0] == "%%":
            return percent
        names.append(match[1])
        return placeholder.format(name=match[1], number=len(names))

    return ARGUMENT_OR_PERCENT.sub(rewrite, text), names
