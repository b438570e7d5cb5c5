"""A worker that has survived an outage of the database keeps it from counting as a crash."""

from datetime import timedelta

import pytest

from support.install.upgrade import column
from support.postgres.servers import wait_until
from support.worker.proxied_worker import WAIT_TIMEOUT, Work, both, running_worker


@pytest.fixture
def work(client):
    client.alter_queue("q", visibility_timeout=timedelta(seconds=1), max_attempts=42)
    work = Work()
    work.go.clear()
    yield work
    work.go.set()


def exempt_attempts(conn):
    return len(column(conn, "select number from pgq_sql.stopped_attempt"))


def begin_outage(proxy, conn):
    """Refuse connections until the leases have expired."""
    proxy.refuse()
    proxy.cut()
    valid = "select job_id from pgq_sql.jobs where lease_until > clock_timestamp()"
    wait_until(lambda: not column(conn, valid), WAIT_TIMEOUT)


@both
@pytest.mark.parametrize("is_recovered", [False, True])
def test_an_outage_is_no_crash(kind, client, conn, proxy, work, is_recovered):
    client.enqueue("q")
    with running_worker(kind, proxy.dsn, work):
        work.wait(1)
        begin_outage(proxy, conn)
        if is_recovered:
            client.sweep_queue("q")
            assert column(conn, "select crashes from pgq_sql.crash_count") == [1]
        proxy.accept()
        wait_until(lambda: exempt_attempts(conn) >= 1, WAIT_TIMEOUT)
        assert column(conn, "select crashes from pgq_sql.crash_count") == []
        work.go.set()


def test_a_locked_job_is_reported_later_and_delays_no_other(client, conn, proxy, work):
    locked, _ = (client.enqueue("q").job_id for _ in range(2))
    with running_worker("sync", proxy.dsn, work):
        work.wait(2)
        begin_outage(proxy, conn)
        client.sweep_queue("q")
        client.pause_queue("q")
        with conn.transaction():
            conn.execute("select from pgq_sql.job where id = %s for update", [locked])
            proxy.accept()
            wait_until(lambda: exempt_attempts(conn) == 1, WAIT_TIMEOUT)
        wait_until(lambda: exempt_attempts(conn) == 2, WAIT_TIMEOUT)


def test_a_lease_that_expires_without_an_outage_is_a_crash(client, conn, proxy, work):
    client.enqueue("q")
    with running_worker("sync", proxy.dsn, work) as started:
        work.wait(1)
        client.pause_queue("q")
        conn.execute("update pgq_sql.job set lease_until = clock_timestamp()")
        started.wait(lost=1)
    client.sweep_queue("q")
    assert column(conn, "select crashes from pgq_sql.crash_count") == [1]
