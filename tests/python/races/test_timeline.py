"""Another server takes over: no id and no token is given again, whatever it has forgotten.

Here the schema is told that it did; faults/test_failover.py has real ones.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

from support.injection import BLOCK, blocked_call, inject, redefine, wrap
from support.servers import wait_until
from support.sql import Call, scalar

if TYPE_CHECKING:
    from support.fixtures import Connect
    from support.servers import Connection

MADE = "select job_id from pgq_sql.enqueue('q')"
CLAIMED = "select token from pgq_sql.claim('q', 'w')"
STEP = 1_000_000
FIRST = 1 << 32
"""Tokens of the second timeline are above."""


def take_over(conn: Connection) -> None:
    inject(conn, redefine("_wal_timeline", "return ORIGINAL + 1;"))


def make(conn: Connection, group: str | None = None) -> int:
    job_id = scalar(conn, "select job_id from pgq_sql.enqueue('q', group_key => %s)", group)
    assert isinstance(job_id, int)
    return job_id


def test_ids_and_tokens_are_new(conn: Connection, connect: Connect) -> None:
    conn.execute("select pgq_sql.create_queue('q')")
    assert [make(conn) for _ in "ab"] == [1, 2]
    held = scalar(conn, CLAIMED)
    assert held == 1

    take_over(conn)
    after = connect()
    assert [make(after) for _ in "ab"] == [STEP + 4, STEP + 5]
    assert scalar(after, CLAIMED) == FIRST + 1, "job 2, which had no token yet"
    assert scalar(after, "select pgq_sql.release(1, %s)", held) == "released", "a known lease"
    assert scalar(after, CLAIMED) == FIRST + 1, "job 1, whose next token was 2"
    assert make(connect()) == STEP + 6, "they are moved on once"


def test_a_worker_may_be_the_first(conn: Connection, connect: Connect) -> None:
    conn.execute("select pgq_sql.create_queue('q')")
    make(conn, "a group")
    take_over(conn)

    assert scalar(connect(), CLAIMED) == FIRST + 1


def test_producers_do_not_wait_for_the_first(conn: Connection, connect: Connect) -> None:
    """Who moves the ids on may stay open, or roll back; all others have ids after the step."""
    conn.execute("select pgq_sql.create_queue('q')")
    make(conn)
    take_over(conn)
    first, others = connect(autocommit=False), [connect() for _ in range(8)]
    with ThreadPoolExecutor(8) as pool:
        seen = make(first)
        made = list(pool.map(make, others))
    first.rollback()

    assert len({seen, *made, make(first)}) == 10
    assert all(STEP < job_id < 2 * STEP for job_id in [seen, *made])


def test_many_at_once_move_ids_on_once(conn: Connection, connect: Connect) -> None:
    conn.execute("select pgq_sql.create_queue('q')")
    make(conn)
    take_over(conn)
    sessions = [connect() for _ in range(16)]
    with ThreadPoolExecutor(16) as pool:
        made = list(pool.map(make, sessions))

    assert len({*made}) == 16
    assert all(STEP < job_id < 2 * STEP for job_id in made)


def test_others_wait_while_ids_are_moved_on(conn: Connection, connect: Connect) -> None:
    """Or they would move them on, too, and one of them perhaps back."""
    conn.execute("select pgq_sql.create_queue('q')")
    make(conn)
    take_over(conn)
    inject(conn, wrap("_start_epoch", before=BLOCK))
    second = connect()
    asleep = "select wait_event = 'PgSleep' from pg_stat_activity where pid = %s"
    with blocked_call(conn, connect(), MADE) as first:
        other = Call(second, MADE)
        wait_until(lambda: scalar(conn, asleep, second.info.backend_pid))
    assert {first.end(), other.end()} == {STEP + 3, STEP + 4}
