"""What the command and the metrics read from the schema's views."""

from __future__ import annotations

from typing import Any

from .._db._columns import COLUMNS
from ..errors import translated
from ..models import QueueState
from . import Client


def all_stats(client: Client) -> list[QueueState]:
    """The state of every queue, at one instant."""
    columns = ", ".join(f"s.{name}" for name in COLUMNS["queue_stats"])
    source = "{schema}.queues q, {schema}.queue_stats(q.queue) s"
    rows = view_rows(client, f"select {columns} from {source} order by 1")  # noqa: S608
    return [QueueState(*row) for row in rows]


def view_rows(client: Client, query: str) -> list[tuple[Any, ...]]:
    """What a query answers; `{schema}` in it stands for the schema's name."""
    with translated(), client._borrow() as conn:
        return client._run(conn, client._statements.fill(query), {}).fetchall()
