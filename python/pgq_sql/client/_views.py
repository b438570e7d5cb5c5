"""Queries on the schema's views, for the CLI and the metrics collector."""

from __future__ import annotations

from typing import Any

from .._db._columns import COLUMNS
from ..errors import translated
from ..models import QueueState
from . import Client


def all_stats(client: Client) -> list[QueueState]:
    """Return the statistics of all queues from a single statement."""
    columns = ", ".join(f"s.{name}" for name in COLUMNS["queue_stats"])
    source = "{schema}.queues q, {schema}.queue_stats(q.queue) s"
    rows = view_rows(client, f"select {columns} from {source} order by 1")  # noqa: S608
    return [QueueState(*row) for row in rows]


def view_rows(client: Client, query: str) -> list[tuple[Any, ...]]:
    """Run a query and return its rows. `{schema}` is replaced with the quoted schema name."""
    with translated(), client._borrow() as conn:
        return client._run(conn, client._statements.fill(query), {}).fetchall()
