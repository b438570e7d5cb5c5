"""The timeout of the worker's own calls to the database."""

from datetime import timedelta

from pgq_sql import (
    Worker,
)
from support.servers import wait_until
from support.sql import scalar
from support.workers import WAIT_TIMEOUT, Record, running

QUEUE_OPTIONS = {"max_attempts": 3, "keep_done": timedelta(days=1)}


def waiting(conn):
    """Return the number of sessions that are waiting for a lock."""
    return scalar(
        conn,
        "select count(*) from pg_stat_activity"
        " where datname = current_database() and wait_event_type = 'Lock'",
    )


class TestTimeout:
    def test_gives_up_ack_of_locked_job(self, client, conn, set_call_timeout):
        """A lock on one job's row does not block the worker indefinitely."""
        set_call_timeout(0.5)
        client.create_queue("r")
        quick = Record()

        def handle(_):
            conn.execute("begin")
            conn.execute("select from pgq_sql.job for update")

        client.enqueue("q")
        worker = Worker(client, {"q": handle, "r": quick}, concurrency=2)
        with running(worker):
            wait_until(lambda: worker.report.lost == 1, WAIT_TIMEOUT)
            client.enqueue("r")
            wait_until(lambda: worker.report.acked == 1, WAIT_TIMEOUT)
            assert quick.payloads == [{}]
            # The abandoned statements must also have been cancelled on the server.
            wait_until(lambda: waiting(conn) == 0, WAIT_TIMEOUT)
            conn.execute("rollback")
