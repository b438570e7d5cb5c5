"""Clients and workers leave sessions that can no longer serve, such as those of an old primary."""

import asyncio
import threading
from contextlib import ExitStack, contextmanager
from datetime import timedelta

import psycopg
import pytest
from psycopg.errors import ReadOnlySqlTransaction
from psycopg_pool import ConnectionPool

from harness.load.failover import Cluster
from pgq_sql import AsyncClient, BatchConsumer, Client, Worker
from pgq_sql._db import _sessions
from pgq_sql.web._common._database import open_client
from support.fixtures import dbname_of
from support.postgres.pgbouncer import PROGRAM, Pgbouncer
from support.postgres.private_server import PrivateServer
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.worker.workers import (
    NEVER,
    WAIT_TIMEOUT,
    Record,
    listening,
    running,
    states,
)

LONG = timedelta(seconds=NEVER)


@contextmanager
def read_only(server, database):
    """Make the sessions read-only that are opened in the block. They stay so after it."""
    alter = f"alter database {dbname_of(database)}"
    server.execute(f"{alter} set default_transaction_read_only = on")
    try:
        yield
    finally:
        server.execute(f"{alter} reset default_transaction_read_only")


def backend(client):
    ((pid,),) = client._database.query("select pg_backend_pid()")
    return pid


@pytest.mark.lab
def test_a_switchover_that_leaves_the_old_primary_read_only(server_programs):
    started, resume, record = threading.Barrier(4), threading.Event(), Record()

    def plain(job):
        started.wait(WAIT_TIMEOUT)
        resume.wait(WAIT_TIMEOUT)
        return "done"

    def in_transaction(job):
        with pytest.raises(ZeroDivisionError), job.transaction():
            raise ZeroDivisionError  # leaves an idle session on the old primary
        plain(job)
        with job.transaction() as conn:
            conn.execute("insert into effects default values")

    with ExitStack() as stack:
        cluster = stack.enter_context(Cluster(stack.enter_context(PrivateServer(server_programs))))
        cluster.add_standby(synchronous=False)
        client, reader, exporter = (stack.enter_context(Client(cluster.dsn)) for _ in range(3))
        pool = stack.enter_context(ConnectionPool(cluster.dsn, min_size=3))
        pool.wait()
        with pool.connection() as old:
            old.execute("create table effects ()")
        for queue in ("plain", "one", "batch", "later"):
            client.create_queue(queue, max_attempts=1, visibility_timeout=LONG, keep_done=LONG)
        ids = [client.enqueue(queue).job_id for queue in ("plain", "one", "batch")]
        assert exporter.list_jobs()
        assert reader.get_result(ids[0]).state == "live"
        batch = BatchConsumer(in_transaction)
        handlers = {"plain": plain, "one": in_transaction, "batch": batch, "later": record}
        worker = Worker(Client(cluster.dsn), handlers, concurrency=4, poll_interval=LONG)
        with running(worker):
            started.wait(WAIT_TIMEOUT)

            cluster.switch_over()

            with psycopg.connect(cluster.dsn, autocommit=True) as new:
                Client(pool).create_queue("pooled")
                assert list(exporter.export_jobs(["pooled"]))
                resume.set()
                assert reader.wait(ids[0], WAIT_TIMEOUT) == "done"
                wait_until(lambda: not states(new) and listening(new), WAIT_TIMEOUT)
                client.enqueue("later")
                record.wait(1)
                assert [client.get_result(job_id).state for job_id in ids] == ["done"] * 3
                assert scalar(new, "select count(*) from effects") == 2
                wait_until(lambda: worker.health().ready, WAIT_TIMEOUT)


def test_a_refused_call_is_repeated_and_the_whole_pool_is_replaced(server, database, client):
    with ExitStack() as stack:
        with read_only(server, database):
            pool = stack.enter_context(ConnectionPool(database, min_size=3))
            pool.wait()
        assert Client(pool).enqueue("q").outcome == "inserted"
    assert len(client.list_jobs()) == 1


def test_an_async_client_repeats_a_refused_call(server, database, client):
    async def main():
        async with AsyncClient(database) as producer:
            with read_only(server, database):
                await asyncio.gather(*(producer.list_jobs() for _ in range(3)))
            await asyncio.gather(*(producer.enqueue("q") for _ in range(3)))

    asyncio.run(main())
    assert len(client.list_jobs()) == 3


def test_a_read_only_server_causes_no_reconnect_storm(server, database, client, monkeypatch):
    monkeypatch.setattr(_sessions, "REPLACE_INTERVAL", NEVER)
    with read_only(server, database), Client(database) as producer:
        pids = [backend(producer)]
        for _ in range(5):
            with pytest.raises(ReadOnlySqlTransaction):
                producer.enqueue("q")
            pids.append(backend(producer))
    assert len(set(pids)) == 2


def test_a_session_that_began_read_only_serves_for_a_limited_time(server, database, monkeypatch):
    with read_only(server, database), Client(database) as reader:
        first = backend(reader)
        assert backend(reader) == first
        monkeypatch.setattr(_sessions, "READ_ONLY_LIFETIME", 0)
        assert backend(reader) != first


def test_the_callers_connection_is_left_alone(client, conn):
    own = backend(client)
    conn.execute("set default_transaction_read_only = on")
    with pytest.raises(ReadOnlySqlTransaction):
        client.enqueue("q", conn=conn)
    assert not conn.closed
    assert backend(client) == own


@pytest.mark.parametrize("old_libpq", [False, True])
def test_a_lost_prepared_statement(database, client, monkeypatch, old_libpq):
    monkeypatch.setattr(psycopg.capabilities, "has_send_close_prepared", lambda: not old_libpq)
    options = {"prepare_threshold": 0, "autocommit": True}
    with ConnectionPool(database, min_size=1, kwargs=options) as pool:
        producer = Client(pool)
        producer.enqueue("q")
        with pool.connection() as conn:
            conn.pgconn.exec_(b"deallocate all")
        if old_libpq:
            with pytest.raises(psycopg.errors.InvalidSqlStatementName):
                producer.enqueue("q")
        producer.enqueue("q")
    assert len(client.list_jobs()) == 2


def test_a_worker_is_not_ready_until_the_server_accepts_writes(server, database, client):
    record = Record()
    client.enqueue("q")
    worker = Worker(Client(database), {"q": record})
    with ExitStack() as stack:
        with read_only(server, database):
            stack.enter_context(running(worker))
            wait_until(lambda: "read-only" in " ".join(worker.health().problems), WAIT_TIMEOUT)
        record.wait(1)
        wait_until(lambda: worker.health().ready, WAIT_TIMEOUT)


def test_the_dashboard_repeats_a_refused_change(server, database, client):
    with open_client(database, "pgq_sql", WAIT_TIMEOUT) as dashboard:
        with read_only(server, database):
            backend(dashboard)
        assert dashboard.pause_queue("q")


@pytest.mark.skipif(PROGRAM is None, reason="pgbouncer is not installed")
def test_a_pooler_gives_up_its_read_only_session(server, database, client):
    with Pgbouncer(server, size=1) as bouncer, Client(bouncer.dsn(dbname_of(database))) as producer:
        with read_only(server, database):
            stale = backend(producer)

        def enqueued():
            try:
                return producer.enqueue("q")
            except ReadOnlySqlTransaction:
                return None

        wait_until(enqueued, WAIT_TIMEOUT)
        assert backend(producer) != stale
