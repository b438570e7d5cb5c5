"""Records unfinished moves on the router, so that another process can finish or undo them."""

from __future__ import annotations

from dataclasses import dataclass, fields

from psycopg import sql
from psycopg.rows import class_row
from psycopg.types.json import Jsonb

from .._db._conninfo import Connection
from ..errors import InvalidState
from ._generate import _source


@dataclass(frozen=True)
class Entry:
    """A row of the table `unfinished_move`; see sql/moves.sql."""

    id: int
    queues: list[str]
    paused: list[str]
    source: int
    target: int
    source_queue_ids: list[int]
    source_jobs: list[int] | None
    target_queue_ids: list[int] | None
    target_jobs: list[int] | None
    counts: dict[str, int] | None
    routed: bool


def entries(conn: Connection) -> list[Entry]:
    """Return the unfinished moves. Waits for a change of route that may still commit."""
    if conn.execute("select to_regclass('unfinished_move')").fetchone() == (None,):
        conn.execute(_source("moves").encode())
    cursor = conn.cursor(row_factory=class_row(Entry))
    columns = sql.SQL(", ").join(sql.Identifier(one.name) for one in fields(Entry))
    query = sql.SQL("select {} from unfinished_move order by id for update").format(columns)
    return cursor.execute(query).fetchall()


def begin(
    conn: Connection, queues: list[str], paused: list[str], shards: tuple[int, int], ids: list[int]
) -> int:
    """Record a move between two shards before it changes anything, and return the entry's id."""
    insert = """insert into unfinished_move (queues, paused, source, target, source_queue_ids)
        values (%s, %s, %s, %s, %s) returning id"""
    ((entry_id,),) = conn.execute(insert, [queues, paused, *shards, ids]).fetchall()
    return int(entry_id)


def record_copy(
    conn: Connection,
    entry_id: int,
    target_queue_ids: list[int],
    digests: tuple[list[int], list[int]],
    counts: dict[str, int],
) -> None:
    """Record what both copies contain, before the one on the target commits."""
    update = """update unfinished_move
        set (target_queue_ids, source_jobs, target_jobs, counts) = (%s, %s, %s, %s)
        where id = %s"""
    values = [target_queue_ids, *digests, Jsonb(counts), entry_id]
    _require_entry(conn.execute(update, values).rowcount)


def record_route(conn: Connection, entry_id: int) -> None:
    """Record the new route, in the transaction that changes it."""
    update = "update unfinished_move set routed = true where id = %s"
    _require_entry(conn.execute(update, [entry_id]).rowcount)


def end(conn: Connection, entry_id: int) -> None:
    """Delete the entry of a move that is finished or undone."""
    conn.execute("delete from unfinished_move where id = %s", [entry_id])


def _require_entry(updated: int) -> None:
    if not updated:
        raise InvalidState("nothing was moved because another process has undone the move")
