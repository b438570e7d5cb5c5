"""Advances the watermark of the test queue "q"."""

import time

from support.postgres.sql import scalar

ENQUEUE = "select job_id from pgq_sql.enqueue('q')"


def claim(conn, n=1000):
    rows = conn.execute("select job_id from pgq_sql.claim('q', 'w', %s)", [n])
    return [job_id for (job_id,) in rows]


def wait_for_next_bucket():
    """Waits until the current 100 ms time bucket has ended, so a watermark can pass it."""
    time.sleep(0.11)


def advance_watermark(conn):
    """Enqueues and claims another job, then lets a claim move the watermark as far as it can."""
    wait_for_next_bucket()
    job = scalar(conn, ENQUEUE)
    wait_for_next_bucket()
    assert job in claim(conn)
    wait_for_next_bucket()
    claim(conn, 1)
