"""A consumer that stops when idle runs the jobs that the maintenance in its own claims creates."""

import pytest

from pgq_sql import Worker
from pgq_sql.testing import drain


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
