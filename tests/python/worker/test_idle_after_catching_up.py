"""A consumer that stops when idle runs the jobs that the maintenance in its own claims creates."""

import pytest

from pgq_sql import Worker
from pgq_sql.testing import drain
from support.pages import set_clock


def run_worker(client, handlers):
    return Worker(client, handlers, listen=False, sweep_interval=None).run(until_idle=True)


@pytest.mark.parametrize("consume", [run_worker, drain])
def test_follow_up_of_a_job_within_an_expired_backlog(client, conn, consume):
    """The claims of "alerts" expire only the latest jobs of "q", so they do not reach this one."""
    client.create_queue("alerts")
    client.enqueue_many("q", [None] * 1020)
    client.enqueue("q", options={"on_failure": {"queue": "alerts"}})
    client.enqueue_many("q", [None] * 210)
    conn.execute("update pgq_sql.job set expires_at = now() - interval '1 h' + id * interval '1 s'")
    assert consume(client, {"alerts": repr, "q": repr}).acked == 1


def test_a_head_that_has_just_moved_does_not_put_off_the_expiry(client, conn):
    """A head moves at most once in 50 ms, and this clock runs a hundred times slower."""
    client.create_queue("alerts")
    client.enqueue_many("q", [None] * 1020)
    client.enqueue("q", options={"on_failure": {"queue": "alerts"}})
    client.enqueue_many("q", [None] * 210)
    conn.execute("update pgq_sql.job set expires_at = now() - interval '1 h' + id * interval '1 s'")
    (now,) = conn.execute("select now()::text").fetchone()
    set_clock(conn, f"timestamptz '{now}' + (clock_timestamp() - '{now}') / 100", 0)
    assert drain(client, {"alerts": repr, "q": repr}).acked == 1
