"""After a failover, no job id or token is reused, even if the new primary lost transactions.

These tests simulate the timeline change. faults/test_failover.py promotes real standbys.
"""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from support.postgres.servers import wait_until
from support.postgres.sql import Call, scalar
from support.schema.injection import BLOCK, blocked_call, inject, redefine, wrap

pytestmark = pytest.mark.fresh

ENQUEUE = "select job_id from pgq_sql.enqueue('q')"
CLAIM = "select token from pgq_sql.claim('q', 'w')"
ID_GAP = 1_000_000
TOKEN_BASE = 1 << 32
"""Tokens on the second timeline are greater than this."""


def fail_over(conn):
    inject(conn, redefine("_wal_timeline", "return ORIGINAL + 1;"))


def enqueue(conn, group=None):
    return scalar(conn, "select job_id from pgq_sql.enqueue('q', group_key => %s)", group)


def test_ids_and_tokens_are_new(conn, connect):
    conn.execute("select pgq_sql.create_queue('q')")
    assert [enqueue(conn) for _ in "ab"] == [1, 2]
    token = scalar(conn, CLAIM)
    assert token == 1

    fail_over(conn)
    after = connect()
    assert [enqueue(after) for _ in "ab"] == [ID_GAP + 4, ID_GAP + 5]
    assert scalar(after, CLAIM) == TOKEN_BASE + 1, "job 2, which had no token yet"
    assert scalar(after, "select pgq_sql.release(1, %s)", token) == "released", "a known lease"
    assert scalar(after, CLAIM) == TOKEN_BASE + 1, "job 1, whose next token was 2"
    assert enqueue(connect()) == ID_GAP + 6, "the id sequence advances only once"


def test_claim_detects_the_failover(conn, connect):
    conn.execute("select pgq_sql.create_queue('q')")
    enqueue(conn, "a group")
    fail_over(conn)

    assert scalar(connect(), CLAIM) == TOKEN_BASE + 1


def test_producers_do_not_wait_for_the_first(conn, connect):
    """Ids skip the gap even if the transaction that advanced them stays open or rolls back."""
    conn.execute("select pgq_sql.create_queue('q')")
    enqueue(conn)
    fail_over(conn)
    first, others = connect(autocommit=False), [connect() for _ in range(8)]
    with ThreadPoolExecutor(8) as pool:
        first_id = enqueue(first)
        ids = list(pool.map(enqueue, others))
    first.rollback()

    assert len({first_id, *ids, enqueue(first)}) == 10
    assert all(ID_GAP < job_id < 2 * ID_GAP for job_id in [first_id, *ids])


def test_a_session_repeats_a_check_that_failed(conn, connect):
    conn.execute("select pgq_sql.create_queue('q')")
    enqueue(conn)
    fail_over(conn)
    producer = connect(options="-c statement_timeout=200ms")
    with conn.transaction():
        conn.execute("select pg_advisory_xact_lock(pgq_sql._epoch_lock_key())")
        with pytest.raises(psycopg.errors.QueryCanceled):
            enqueue(producer)
    producer.execute("set statement_timeout = 0")
    assert enqueue(producer) > ID_GAP


def test_concurrent_producers_advance_the_ids_once(conn, connect):
    conn.execute("select pgq_sql.create_queue('q')")
    enqueue(conn)
    fail_over(conn)
    sessions = [connect() for _ in range(16)]
    with ThreadPoolExecutor(16) as pool:
        ids = list(pool.map(enqueue, sessions))

    assert len({*ids}) == 16
    assert all(ID_GAP < job_id < 2 * ID_GAP for job_id in ids)


def test_producers_wait_while_the_ids_are_advanced(conn, connect):
    """Otherwise two sessions would call setval, and one could move the sequence backwards."""
    conn.execute("select pgq_sql.create_queue('q')")
    enqueue(conn)
    fail_over(conn)
    inject(conn, wrap("_start_epoch", before=BLOCK))
    second = connect()
    asleep = "select wait_event = 'PgSleep' from pg_stat_activity where pid = %s"
    with blocked_call(conn, connect(), ENQUEUE) as first:
        other = Call(second, ENQUEUE)
        wait_until(lambda: scalar(conn, asleep, second.info.backend_pid))
    assert {first.end(), other.end()} == {ID_GAP + 3, ID_GAP + 4}
