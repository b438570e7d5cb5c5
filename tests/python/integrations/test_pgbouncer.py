"""Tests of the client and the workers behind PgBouncer."""

import asyncio
import logging
import os
import subprocess
import sys
from datetime import timedelta
from pathlib import Path

import psycopg
import psycopg_pool
import pytest

from pgq_sql import AsyncClient, AsyncWorker, Client, Report, Worker
from support.fixtures import dbname_of
from support.postgres.pgbouncer import NEED_SESSION_STATE, PROGRAM, Pgbouncer
from support.postgres.servers import ROOT, wait_until
from support.worker.workers import WAIT_TIMEOUT, Record, listening, messages, running, set_timings

pytestmark = pytest.mark.skipif(PROGRAM is None, reason="pgbouncer is not installed")

HERE = Path(__file__).parents[1]
NEVER = 1000.0
POLLING_WARNING = (
    "cannot listen, falling back to polling: NotSupportedError:"
    " the test notification did not arrive; behind a pooler, set listener_dsn"
)


@pytest.fixture
def bouncer(server):
    """Starts PgBouncer with a small pool, so that clients share server sessions."""
    started = []

    def start(mode="transaction", size=2):
        started.append(Pgbouncer(server, mode, size))
        return started[-1]

    yield start
    for one in started:
        one.close()


@pytest.fixture
def queue(conn):
    conn.execute("select pgq_sql.create_queue('q')")


@pytest.fixture
def short_probe(monkeypatch):
    set_timings(monkeypatch, probe_timeout=0.2)


@pytest.mark.lab
def test_client_suite_through_pgbouncer(server):
    files = [f"client/{path.name}" for path in HERE.rglob("test_client*.py")]
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-q",
        "-p",
        "support.postgres.pgbouncer",
        "-p",
        "no:cacheprovider",
    ]
    command += [f"--deselect=tests/python/{name}" for name in NEED_SESSION_STATE]
    command += [str(HERE / name) for name in (*sorted(files), "client/test_async_client.py")]
    done = subprocess.run(
        command,
        cwd=ROOT,
        env={**os.environ, "PGQ_DSN": server.dsn(), "PYTHONPATH": str(HERE.parent)},
        capture_output=True,
        text=True,
        check=False,
        timeout=600,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert " passed" in done.stdout
    assert "failed" not in done.stdout


class TestPreparedStatements:
    def test_prepared_on_a_direct_connection(self, database):
        with Client(database)._database.connect() as own:
            assert own.prepare_threshold == 5

    def test_not_prepared_behind_a_pooler(self, database, bouncer):
        dsn = bouncer().dsn(dbname_of(database))
        with Client(dsn)._database.connect() as own:
            assert own.prepare_threshold is None

        async def act():
            async with await AsyncClient(dsn)._database.connect() as own:
                assert own.prepare_threshold is None

        asyncio.run(act())

    @pytest.mark.usefixtures("queue")
    def test_clients_that_share_a_session(self, database, bouncer, conn):
        dsn = bouncer(size=1).dsn(dbname_of(database))
        with Client(dsn) as one, Client(dsn) as other:
            # Both clients would prepare different statements under the same names.
            for count in range(20):
                one.enqueue("q", count)
                (job,) = other.claim("q", "w")
                assert job.payload == count
                assert other.ack(job.job_id, job.token) == "acked"
        rows = conn.execute("select 1 from pgq_sql.jobs").fetchall()
        assert rows == []


@pytest.mark.usefixtures("queue", "short_probe")
class TestWorkerPolls:
    def test_threads(
        self,
        database,
        bouncer,
        conn,
        monkeypatch,
        caplog,
    ):
        set_timings(monkeypatch, listen_retry=0.05)
        attempts = []
        effects = []

        def handle(job):
            with job.transaction():
                effects.append(job.payload)

        with Client(bouncer(size=1).dsn(dbname_of(database))) as client:
            worker = Worker(
                client, {"q": handle}, concurrency=2, poll_interval=timedelta(seconds=0.05)
            )
            connect = worker._connect_listener

            def connect_listener():
                attempts.append(len(listening(conn)))
                return connect()

            monkeypatch.setattr(worker, "_connect_listener", connect_listener)
            # Enqueue first, because a producer briefly holds the lock that listening() finds.
            client.enqueue_many("q", list(range(50)))
            with running(worker):
                wait_until(lambda: worker.report.acked >= 50, WAIT_TIMEOUT)
                # The listener retries, warns once, and leaves no lock on the pooled session.
                wait_until(lambda: len(attempts) > 3, WAIT_TIMEOUT)
            with client._database.connect() as pooled:
                left = pooled.execute("select pg_listening_channels()").fetchall()
        assert set(attempts) == {0}
        assert left == []
        assert sorted(effects) == list(range(50))
        assert messages(caplog.records, logging.WARNING) == [POLLING_WARNING]

    @pytest.mark.parametrize("pooled", [False, True])
    def test_tasks(
        self,
        database,
        bouncer,
        conn,
        caplog,
        pooled,
    ):
        dsn = bouncer().dsn(dbname_of(database))
        effects = []

        async def handle(job):
            async with job.transaction():
                effects.append(job.payload)

        async def work(client):
            await client.enqueue_many("q", list(range(50)))
            worker = AsyncWorker(
                client, {"q": handle}, concurrency=3, poll_interval=timedelta(seconds=0.05)
            )
            task = asyncio.create_task(worker.run())
            while worker.report.acked < 50 or not messages(caplog.records, logging.WARNING):
                await asyncio.sleep(0.01)
            worker.stop()
            return await task

        async def act():
            if not pooled:
                async with AsyncClient(dsn) as client:
                    return await work(client)
            # The client does not change the settings of a pool that the caller supplies.
            kwargs = {"prepare_threshold": None}
            async with psycopg_pool.AsyncConnectionPool(dsn, kwargs=kwargs, open=False) as pool:
                return await work(AsyncClient(pool))

        report = asyncio.run(asyncio.wait_for(act(), 3 * WAIT_TIMEOUT))
        assert report == Report(claimed=50, acked=50)
        assert sorted(effects) == list(range(50))
        assert messages(caplog.records, logging.WARNING) == [POLLING_WARNING]
        assert listening(conn) == []


@pytest.mark.usefixtures("queue")
class TestWorkerListens:
    def test_listener_dsn_bypasses_the_pooler(self, database, bouncer, conn):
        record = Record()
        with Client(bouncer().dsn(dbname_of(database))) as client:
            worker = Worker(
                client, {"q": record}, poll_interval=timedelta(seconds=NEVER), listener_dsn=database
            )
            with running(worker):
                for count in range(1, 4):
                    wait_until(lambda: listening(conn), WAIT_TIMEOUT)
                    client.enqueue("q")
                    record.wait(count)

    def test_through_a_pooler_in_session_mode(
        self,
        database,
        bouncer,
        conn,
        caplog,
    ):
        record = Record()
        with Client(bouncer("session", 10).dsn(dbname_of(database))) as client:
            worker = Worker(client, {"q": record}, poll_interval=timedelta(seconds=NEVER))
            with running(worker):
                wait_until(lambda: listening(conn), WAIT_TIMEOUT)
                client.enqueue("q")
                record.wait(1)
            wait_until(lambda: not listening(conn), WAIT_TIMEOUT)
        assert messages(caplog.records, logging.WARNING) == []

    @pytest.mark.usefixtures("short_probe")
    def test_waits_for_a_paused_pooler(
        self,
        database,
        bouncer,
        conn,
        caplog,
    ):
        def waits_for_the_client():
            # The listener has been idle for longer than the probe's timeout.
            row = conn.execute(
                "select from pg_stat_activity where datname = current_database()"
                " and state = 'idle' and query = 'listen \"pgq_sql.trial\"'"
                " and clock_timestamp() > state_change + interval '0.5 s'"
            ).fetchone()
            return row is not None

        record = Record()
        pooler = bouncer()
        name = dbname_of(database)
        with Client(pooler.dsn(name)) as client:
            worker = Worker(
                client, {"q": record}, poll_interval=timedelta(seconds=NEVER), listener_dsn=database
            )
            with running(worker):
                wait_until(lambda: listening(conn), WAIT_TIMEOUT)
                pooler.console(f"pause {name}")
                conn.execute("select pg_terminate_backend(%s)", listening(conn))
                wait_until(waits_for_the_client, WAIT_TIMEOUT)
                pooler.console(f"resume {name}")
                wait_until(lambda: listening(conn), WAIT_TIMEOUT)
                client.enqueue("q")
                record.wait(1)
        assert POLLING_WARNING not in messages(caplog.records, logging.WARNING)


def test_startup_parameters(database, bouncer):
    """PgBouncer accepts the client's parameters, but may reject those that the user adds."""
    dsn = bouncer().dsn(dbname_of(database))
    with (
        Client(f"{dsn}&options=-csearch_path%3Dpublic") as client,
        pytest.raises(psycopg.OperationalError, match="unsupported startup parameter"),
    ):
        client.check()
    with Client(f"{dsn}&application_name=own") as client:
        client.create_queue("q", visibility_timeout=timedelta(seconds=1))
