"""If LISTEN does not work, the worker polls, logs one warning and takes no idle lock."""

import logging
import threading
from dataclasses import replace
from datetime import timedelta

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client, Worker
from support.fixtures import CHOICE
from support.postgres.private_server import PrivateServer, bindir_for
from support.postgres.servers import install, wait_until
from support.postgres.sql import scalar
from support.worker.workers import (
    NEVER,
    WAIT_TIMEOUT,
    Record,
    listening,
    messages,
    running,
    set_timings,
)


@pytest.fixture
def elsewhere(server, template):
    """A second database with the same queue, which receives none of the test's notifications."""
    with server.database(template) as name:
        dsn = server.dsn(name, server.owner)
        with Client(dsn) as client:
            client.create_queue("q")
        yield dsn


def test_failed_probe_falls_back_to_polling(client, elsewhere, monkeypatch, caplog):
    set_timings(monkeypatch, probe_timeout=0.1, listen_retry=0.05)
    lock_counts = []
    record = Record()
    worker = Worker(
        client, {"q": record}, poll_interval=timedelta(seconds=0.05), listener_dsn=elsewhere
    )
    connect = worker._connect_listener

    with psycopg.connect(elsewhere, autocommit=True) as conn:

        def connect_listener():
            lock_counts.append(len(listening(conn)))
            return connect()

        monkeypatch.setattr(worker, "_connect_listener", connect_listener)
        with running(worker):
            client.enqueue_many("q", [1, 2, 3])
            record.wait(3)
            wait_until(lambda: len(lock_counts) > 3, WAIT_TIMEOUT)
    # No idle lock was held at any reconnect.
    assert set(lock_counts) == {0}
    assert messages(caplog.records, logging.WARNING) == [
        "cannot listen, falling back to polling: NotSupportedError:"
        " the test notification did not arrive; behind a pooler, set listener_dsn"
    ]


def test_listens_once_probe_succeeds(client, conn, database, elsewhere, monkeypatch, caplog):
    set_timings(monkeypatch, probe_timeout=0.1, listen_retry=0.05)
    record = Record()
    worker = Worker(
        client, {"q": record}, poll_interval=timedelta(seconds=NEVER), listener_dsn=elsewhere
    )
    with running(worker):
        wait_until(lambda: messages(caplog.records, logging.WARNING), WAIT_TIMEOUT)
        worker._options = replace(worker._options, listener_dsn=database)
        # Give the next probe enough time on a loaded machine. A probe that has already connected
        # to the other database can also get this timeout, and must end before the test's.
        access = worker._dispatcher._access
        access.timings = replace(access.timings, probe_timeout=WAIT_TIMEOUT / 4)
        wait_until(lambda: listening(conn), WAIT_TIMEOUT)
        client.enqueue("q")
        record.wait(1)


@pytest.mark.usefixtures("sweeps")
def test_an_unreachable_listener_is_no_outage(
    client, conn, database, tmp_path, monkeypatch, caplog
):
    set_timings(monkeypatch, first_report=0.05, max_backoff=0.1)
    caplog.set_level(logging.INFO, "pgq_sql.worker")
    record, often = Record(), timedelta(seconds=0.05)
    intervals = {"poll_interval": often, "report_interval": often}
    worker = Worker(
        client,
        {"q": record},
        listener_dsn=f"host={tmp_path}",
        sweep_interval=timedelta(seconds=1),
        **intervals,
    )
    last_sweep = "select last_value from pgq_sql.last_sweep"
    with running(worker):
        wait_until(lambda: messages(caplog.records, logging.WARNING), WAIT_TIMEOUT)
        swept = scalar(conn, last_sweep)
        conn.execute("delete from pgq_sql.worker_report")
        client.enqueue("q")
        record.wait(1)
        wait_until(client.list_workers, WAIT_TIMEOUT)
        wait_until(lambda: scalar(conn, last_sweep) != swept, WAIT_TIMEOUT)
        assert worker.health().ready

        worker._options = replace(worker._options, listener_dsn=database)
        wait_until(lambda: listening(conn), WAIT_TIMEOUT)
    [warning] = messages(caplog.records, logging.WARNING)
    assert warning.startswith("cannot listen, falling back to polling: OperationalError")
    assert "listening resumed" in messages(caplog.records, logging.INFO)


def test_logs_why_the_listener_cannot_reconnect(client, conn, role, server, caplog):
    dsn = role()
    user = conninfo_to_dict(dsn)["user"]
    conn.execute("select pgq_sql.grant_access(%s, 'worker')", [user])
    terminate = "select pg_terminate_backend(pid) from pg_stat_activity where usename = %s"
    worker = Worker(client, {"q": Record()}, listener_dsn=dsn)
    with running(worker):
        wait_until(lambda: listening(conn), WAIT_TIMEOUT)
        server.execute(f"alter role {user} nologin")
        server.execute(terminate, [user])
        wait_until(lambda: len(messages(caplog.records, logging.WARNING)) > 1, WAIT_TIMEOUT)
        assert worker.health().ready
    _, refusal = messages(caplog.records, logging.WARNING)
    assert "is not permitted to log in" in refusal


def test_stops_during_probe(client, elsewhere, monkeypatch):
    set_timings(monkeypatch, probe_timeout=NEVER)
    probing = "select from pg_stat_activity where query like 'listen %trial%' and state = 'idle'"
    worker = Worker(client, {"q": Record()}, listener_dsn=elsewhere)
    with psycopg.connect(elsewhere, autocommit=True) as conn, running(worker):
        wait_until(lambda: conn.execute(probing).fetchall(), WAIT_TIMEOUT)
    assert "pgq-listener" not in {thread.name for thread in threading.enumerate()}


@pytest.mark.lab
def test_standby_rejects_listen(request, caplog):
    bindir = bindir_for(request.config.stash[CHOICE])
    if bindir is None:
        pytest.skip("no server to make a standby of")
    record = Record()
    with (
        PrivateServer(bindir) as private,
        private.server.database() as name,
        private.standby() as standby,
    ):
        owner = private.server.owner
        install(private.server.dsn(name, owner))
        with Client(private.server.dsn(name, owner)) as client:
            client.create_queue("q")
            dsn = standby.dsn(name, owner)
            worker = Worker(
                client, {"q": record}, poll_interval=timedelta(seconds=0.05), listener_dsn=dsn
            )
            with running(worker):
                client.enqueue("q")
                record.wait(1)
                wait_until(lambda: messages(caplog.records, logging.WARNING), WAIT_TIMEOUT)
    assert messages(caplog.records, logging.WARNING) == [
        "cannot listen, falling back to polling: ReadOnlySqlTransaction:"
        " cannot execute LISTEN during recovery"
    ]


def test_a_free_max_running_slot_wakes_an_idle_worker(client, conn):
    client.alter_queue("q", max_running=1)
    client.enqueue_many("q", [1, 2])
    (first,) = client.claim("q", "other", visibility_timeout=timedelta(seconds=NEVER))
    record = Record()
    with running(Worker(client, {"q": record}, poll_interval=timedelta(seconds=NEVER))):
        wait_until(lambda: listening(conn), WAIT_TIMEOUT)
        assert record.jobs == []
        client.ack(first.job_id, first.token)
        record.wait(1)
    assert record.payloads == [2]
