"""Paging, and queries on public views and functions for which the client has no suitable method."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, TypeVar

from starlette.exceptions import HTTPException
from starlette.requests import Request

from .._db._conninfo import Connection
from ..client import Client
from ..client._internal import database_of

PAGE = 50
BOUND = 1000
"""Counts stop here, so that their cost does not depend on the number of jobs."""

Row = dict[str, Any]
Item = TypeVar("Item")


def client_of(request: Request) -> Client:
    """Return the request's client."""
    client: Client = request.state.client
    return client


def has_release(request: Request, release: str) -> bool:
    """Return whether the schema is at this release or a later one."""
    installed: str = request.state.access.release
    return installed >= release


def select(
    request: Request,
    columns: Sequence[str],
    source: str,
    conn: Connection | None = None,
    **values: object,
) -> list[Row]:
    """Run `select columns from source`. The last word of each column is its key in a row."""
    database = database_of(client_of(request))
    query = f"select {', '.join(columns)} from {source}"  # noqa: S608
    if conn is None:
        rows = database.query(query, **values)
    else:
        rows = database.run(conn, database.statements.fill(query), values).fetchall()
    names = [column.split()[-1] for column in columns]
    return [dict(zip(names, row, strict=True)) for row in rows]


def queue_names(request: Request) -> list[str]:
    """Return the names that a field for a queue suggests."""
    source = "{schema}.queues order by queue limit %(n)s::integer"
    return [row["queue"] for row in select(request, ["queue"], source, n=BOUND)]


def integer(name: str, text: str) -> int:
    """Parse a parameter that holds an id or a count."""
    if not (text.isascii() and text.isdigit() and len(text) <= 18):
        raise HTTPException(400, f"{name} must be a whole number of at most 18 digits.")
    return int(text)


def page_by_key(rows: list[Row], key: str, size: int = PAGE) -> tuple[list[Row], object]:
    """Split up to `size + 1` rows into a page and the `after` parameter of the next page."""
    return rows[:size], rows[size - 1][key] if len(rows) > size else None


def page_by_position(request: Request, items: list[Item]) -> tuple[list[Item], int | None]:
    """Return the requested page of a complete list, and the `after` parameter of the next page."""
    end = integer("after", request.query_params.get("after", "0")) + PAGE
    return items[end - PAGE : end], end if end < len(items) else None
