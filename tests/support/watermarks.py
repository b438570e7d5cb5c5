"""Advances the watermark of a test queue."""

from __future__ import annotations

from support.servers import Connection

QUEUE = "q"


def enqueue(conn: Connection, delay: str | None = None) -> int:
    """A call with options goes another way: see enqueue.sql."""
    query = "select job_id from pgq_sql.enqueue(%s, delay => %s)"
    row = conn.execute(query, [QUEUE, delay]).fetchone()
    assert row is not None
    assert isinstance(row[0], int)
    return row[0]


def claim(conn: Connection, n: int = 1) -> list[object]:
    rows = conn.execute("select job_id from pgq_sql.claim(%s, 'w', %s)", [QUEUE, n]).fetchall()
    return [job_id for (job_id,) in rows]


def let_slots_end(conn: Connection) -> None:
    """Until the clock is in another slot of 100 ms, and claims may write a new mark."""
    conn.execute("select pg_sleep(0.25)")


def move_the_mark(conn: Connection) -> None:
    """Work goes on: another job comes, is claimed, and the mark follows."""
    let_slots_end(conn)
    other = enqueue(conn)
    let_slots_end(conn)
    assert other in claim(conn, 1000)
    let_slots_end(conn)
    claim(conn)
