"""The client's own connections, pools, and the caller's connections."""

import os
import threading
import warnings
from datetime import UTC, datetime, timedelta

import psycopg
import psycopg_pool
import pytest
import sqlalchemy as sa
from psycopg import conninfo, rows
from sqlalchemy.orm import Session

import pgq_sql
from pgq_sql import Client, Worker
from support.client.clients import live_jobs
from support.install.install_methods import NEWEST
from support.postgres.servers import wait_until
from support.worker.workers import Record, running

SECOND = timedelta(seconds=1)


class TestTransactions:
    """`conn=` runs the call in the caller's transaction and does not end it."""

    @pytest.mark.parametrize("commit", [True, False])
    def test_connection(self, client, connect, conn, commit):
        app_conn = connect(autocommit=False)
        job = client.enqueue("q", conn=app_conn)
        client.enqueue_many("q", [1, 2], conn=app_conn)
        assert live_jobs(app_conn) == 3
        assert live_jobs(conn) == 0
        app_conn.commit() if commit else app_conn.rollback()
        assert live_jobs(conn) == (3 if commit else 0)
        assert job.outcome == "inserted"

    def test_cursor_of_any_kind(self, client, connect, conn):
        app_conn = connect(autocommit=False, row_factory=rows.dict_row)
        app_conn.cursor_factory = psycopg.ClientCursor
        client.enqueue("q", {"a": 1}, conn=app_conn.cursor())
        (job,) = client.claim("q", "me", conn=app_conn.cursor())
        assert job.payload == {"a": 1}
        assert live_jobs(conn) == 0
        app_conn.rollback()

    def test_savepoint(self, client, connect, conn):
        app_conn = connect(autocommit=False)
        client.enqueue("q", conn=app_conn)
        with app_conn.transaction(force_rollback=True):
            client.enqueue("q", conn=app_conn)
        app_conn.commit()
        assert live_jobs(conn) == 1

    def test_settings_of_the_callers_connection_do_not_matter(self, client, connect):
        client.enqueue("q", {"a": "ä"}, delay=timedelta(0))
        app_conn = connect()
        for setting in (
            "datestyle = 'German, DMY'",
            "intervalstyle = 'sql_standard'",
            "timezone = 'Asia/Kathmandu'",
            "client_encoding = 'LATIN1'",
            "bytea_output = 'escape'",
            "search_path = ''",
        ):
            app_conn.execute(f"set {setting}".encode())
        client.enqueue("q", delay=90 * SECOND, conn=app_conn)
        (job,) = client.claim("q", "me", visibility_timeout=5 * SECOND, conn=app_conn)
        assert job.payload == {"a": "ä"}
        assert job.lease_until - job.observed_at == 5 * SECOND
        assert abs(datetime.now(UTC) - job.observed_at) < 60 * SECOND

    @pytest.mark.parametrize("commit", [True, False])
    @pytest.mark.parametrize("kind", ["connection", "session"])
    def test_sqlalchemy(self, client, database, conn, kind, commit):
        engine = sa.create_engine(database.replace("postgresql://", "postgresql+psycopg://"))
        opened = engine.connect() if kind == "connection" else Session(engine)
        with opened as app_conn:
            client.enqueue("q", conn=app_conn)
            app_conn.execute(sa.text("create table business (id int)"))
            client.enqueue("q", conn=app_conn)
            assert live_jobs(conn) == 0
            app_conn.commit() if commit else app_conn.rollback()
        engine.dispose()
        assert live_jobs(conn) == (2 if commit else 0)
        exists = conn.execute("select to_regclass('business') is not null").fetchone()
        assert exists == (commit,)

    def test_unsupported_conn_is_rejected(self, client, database):
        for wrong in (database, object(), psycopg.AsyncConnection):
            with pytest.raises(TypeError, match="conn must be"):
                client.enqueue("q", conn=wrong)


class TestConnections:
    def test_connects_lazily(self, database, server, conn):
        dbname = conn.info.dbname
        with Client(database) as client:
            assert len(server.sessions(dbname)) == 1
            client.check()
            client.check()
            assert len(server.sessions(dbname)) == 2

    def test_threads_share_a_client(self, client, conn):
        threads = [
            threading.Thread(target=lambda: [client.enqueue("q") for _ in range(20)])
            for _ in range(20)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert live_jobs(conn) == 400

    def test_reconnects_after_its_session_is_terminated(self, client, server, conn):
        client.check()
        killed = conn.execute(
            "select pg_terminate_backend(pid) from pg_stat_activity"
            " where datname = current_database() and application_name = 'pgq_sql'"
        ).fetchall()
        assert killed == [(True,)]
        wait_until(lambda: len(server.sessions(conn.info.dbname)) == 1)
        assert client.check() == NEWEST

    def test_errors_do_not_leak_connections(self, client):
        for _ in range(20):
            with pytest.raises(pgq_sql.QueueNotFound):
                client.enqueue("no")
        assert client.enqueue("q").outcome == "inserted"

    @pytest.mark.parametrize("autocommit", [True, False])
    def test_pool(self, database, conn, autocommit):
        with psycopg_pool.ConnectionPool(
            database, min_size=1, open=True, kwargs={"autocommit": autocommit}
        ) as pool:
            with Client(pool) as client:
                client.create_queue("q")
                client.enqueue("q")
                assert live_jobs(conn) == 1
            with pool.connection() as still_open:
                still_open.execute("select 1")

    @pytest.mark.parametrize("computed", [False, True])
    def test_worker_with_a_pool_for_several_hosts(self, database, proxy, computed):
        """The worker moves to the second host when the first becomes unreachable."""
        first, second = (conninfo.conninfo_to_dict(dsn) for dsn in (proxy.dsn, database))
        both = {name: f"{first[name]},{second[name]}" for name in ("host", "port")}
        dsn = conninfo.make_conninfo(proxy.dsn, **both)
        record = Record()
        with (
            psycopg_pool.ConnectionPool((lambda: dsn) if computed else dsn, open=True) as pool,
            Client(pool) as client,
        ):
            client.create_queue("q")
            with running(Worker(client, {"q": record})):
                client.enqueue("q")
                record.wait(1)
                assert proxy.connections
                proxy.refuse()
                proxy.cut()
                with Client(database) as other:
                    # A claim on a cut connection can still take the job until its lease expires.
                    other.enqueue("q", visibility_timeout=timedelta(seconds=3))
                record.wait(2)

    def test_dsn_from_the_environment(self, database, monkeypatch):
        monkeypatch.setenv("PGQ_DSN", database)
        with Client() as client:
            client.check()
        for name, value in conninfo.conninfo_to_dict(database).items():
            if value is not None:
                monkeypatch.setenv(
                    "PGDATABASE" if name == "dbname" else f"PG{name}".upper(), str(value)
                )
        monkeypatch.delenv("PGQ_DSN")
        with Client() as client:
            client.check()

    def test_sqlalchemy_url(self, database):
        with Client(database.replace("postgresql://", "postgresql+psycopg://")) as client:
            client.check()

    @pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
    def test_child_does_not_use_its_parents_session(self, client, conn):
        client.check()
        # Python 3.12 and later warn about forking while other threads run.
        with warnings.catch_warnings(action="ignore"):
            child = os.fork()
        if child == 0:
            code = 1
            try:
                code = 0 if client.enqueue("q").outcome == "inserted" else 1
            finally:
                os._exit(code)
        assert os.waitpid(child, 0)[1] == 0
        client.check()
        assert live_jobs(conn) == 1
