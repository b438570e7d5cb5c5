"""Injects pauses and faults into installed functions."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from support.servers import Connection, wait_for_lock
from support.sql import Call

NO_SWEEP = ("_maintain_queue", "    perform _sweep_queue(queue_id, 1000);\n", "")


def patch(conn: Connection, function: str, old: str, new: str) -> None:
    """Replaces text in the body of an installed function."""
    row = conn.execute(
        "select pg_get_functiondef(oid) from pg_proc"
        " where proname = %s and pronamespace = 'pgq_sql'::regnamespace",
        [function],
    ).fetchone()
    assert row is not None
    text = str(row[0])
    assert old in text, f"{function} no longer contains {old!r}"
    conn.execute("set search_path = pgq_sql, pg_temp")
    conn.execute(text.replace(old, new).encode())
    conn.execute("reset search_path")


@contextmanager
def held_up(conn: Connection, other: Connection, query: str, *params: object) -> Iterator[Call]:
    """The other session's call waits where it was patched, until the block ends."""
    other.execute("set test.slow = 'yes'")
    conn.execute("select pg_advisory_lock(7)")
    call = Call(other, query, *params)
    try:
        wait_for_lock(conn, other.info.backend_pid)
        yield call
    finally:
        conn.execute("select pg_advisory_unlock(7)")


def slow(function: str, anchor: str) -> tuple[str, str, str]:
    wait = "perform pg_advisory_xact_lock(7) where current_setting('test.slow', true) = 'yes';"
    return function, anchor, f"{wait}\n{anchor}"
