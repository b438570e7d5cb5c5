"""Queue calls run at READ COMMITTED where the database has a stricter default."""

import asyncio
import sys
from datetime import timedelta

import pytest
from psycopg import IsolationLevel
from psycopg.rows import dict_row
from psycopg_pool import AsyncConnectionPool, ConnectionPool

from pgq_sql import AsyncClient, AsyncWorker, Client, QueueNotFound, Schedule, Worker
from pgq_sql.client._sync import isolation
from pgq_sql.testing import drain
from support.commands.cli import pgq
from support.postgres.pgbouncer import PROGRAM, Pgbouncer
from support.postgres.servers import wait_until
from support.worker.workers import Record, running

pytestmark = pytest.mark.fresh

SHOW = "show transaction_isolation"
SECOND = timedelta(seconds=1)


def set_default(conn, level):
    conn.execute(f"alter database {conn.info.dbname} set default_transaction_isolation = '{level}'")


def level_of(client):
    return client._database.query("select current_setting('transaction_isolation')")[0][0]


@pytest.fixture
def level():
    return "serializable"


@pytest.fixture
def bouncer(server, database):
    if PROGRAM is None:
        pytest.skip("pgbouncer is not installed")
    # With one server session, every client would see a leaked setting.
    with Pgbouncer(server, size=1) as started:
        yield started


@pytest.fixture(params=["direct", "pgbouncer"])
def dsn(request, database, conn, level):
    set_default(conn, level)
    # A claim from a queue with a limit raises an error at any level but READ COMMITTED.
    conn.execute("select pgq_sql.create_queue('q', max_running => 5)")
    if request.param == "direct":
        return database
    return request.getfixturevalue("bouncer").dsn(conn.info.dbname)


@pytest.fixture
def write_levels(conn):
    """Returns the isolation levels of the statements that wrote to the job table."""
    conn.execute("""
        create table public.levels (level text);
        create function public.log_level() returns trigger language plpgsql as $$ begin
          insert into public.levels values (current_setting('transaction_isolation'));
          return null;
        end $$;
        create trigger log_level after insert or update or delete on pgq_sql.job
          execute function public.log_level()""")
    return lambda: {level for (level,) in conn.execute("table public.levels")}


def test_worker_recovers_renews_and_fires_schedules(dsn, connect, write_levels):
    ticks, renewed = Record(), Record()

    def wait_for_renewal(job):
        wait_until(lambda: client.get_job(job.job_id).lease_until > job.lease_until)
        renewed(job)

    with Client(dsn) as client:
        client.create_queue("ticks")
        client.enqueue("q", visibility_timeout=2 * SECOND)
        assert client.claim("q", "crashed", visibility_timeout=SECOND / 10)
        handlers = {"q": wait_for_renewal, "ticks": ticks}
        with running(Worker(client, handlers, schedules=[Schedule("s", "ticks", every=SECOND)])):
            ticks.wait(1)
            renewed.wait(1)
    assert write_levels() == {"read committed"}
    assert connect(dsn).execute(SHOW).fetchone() == ("serializable",)


@pytest.mark.parametrize("level", ["serializable", "repeatable read"])
def test_job_transaction_keeps_the_default(dsn, level):
    seen = []

    def handle(job):
        with job.transaction() as conn:
            seen.extend(conn.execute(SHOW).fetchone())

    with Client(dsn) as client:
        client.enqueue("q")
        assert drain(client, {"q": handle}).acked == 1
    assert seen == [level]


def test_callers_connection_keeps_its_level(dsn, connect, write_levels):
    with Client(dsn) as client:
        for autocommit in (True, False):
            with connect(dsn, autocommit=autocommit) as app_conn:
                client.enqueue("q", conn=app_conn)
    assert write_levels() == {"serializable"}


@pytest.mark.parametrize("autocommit", [True, False])
def test_pool_keeps_its_settings(dsn, autocommit, write_levels):
    options = {"autocommit": autocommit, "prepare_threshold": None, "row_factory": dict_row}
    with ConnectionPool(dsn, min_size=1, kwargs=options) as pool, Client(pool) as client:
        with pool.connection() as before:
            before.isolation_level = IsolationLevel.REPEATABLE_READ
        client.enqueue("q")
        assert drain(client, {"q": Record()}).acked == 1
        assert level_of(client) == "read committed"
        with pytest.raises(QueueNotFound):
            client.enqueue("missing")
        with pool.connection() as after:
            assert after is before
            assert after.isolation_level == IsolationLevel.REPEATABLE_READ
            row = after.execute("show default_transaction_isolation").fetchone()
            assert row == {"default_transaction_isolation": "serializable"}
    assert write_levels() == {"read committed"}


def test_async_client_pool_and_worker(dsn):
    seen = []

    async def handle(job):
        async with job.transaction() as conn:
            seen.extend(await (await conn.execute(SHOW)).fetchone())

    async def main():
        options = {"prepare_threshold": None}
        async with AsyncConnectionPool(dsn, min_size=1, kwargs=options, open=False) as pool:
            for source in (dsn, pool):
                async with AsyncClient(source) as client:
                    await client.sweep()
                    await client.enqueue("q")
                    await AsyncWorker(client, {"q": handle}).run(until_idle=True)

    asyncio.run(main())
    assert seen == ["serializable"] * 2


def test_cli(dsn, write_levels):
    pgq(dsn, "enqueue", "q", "--many", "-", text="1\n2\n")
    assert write_levels() == {"read committed"}


def test_default_changes_behind_a_pooler(bouncer, conn, monkeypatch):
    monkeypatch.setattr(isolation, "RECHECK_AFTER", 0)
    with Client(bouncer.dsn(conn.info.dbname)) as client:
        client.sweep()
        set_default(conn, "serializable")
        bouncer.console("reconnect")
        bouncer.console("wait_close")
        assert level_of(client) == "read committed"


@pytest.mark.skipif(sys.platform != "linux", reason="psycopg traces only on Linux")
def test_usual_default_takes_one_round_trip(database, tmp_path):
    trace = tmp_path / "trace"
    with Client(database) as client, trace.open("w") as file:
        with client._database.borrow() as own:
            own.pgconn.trace(file.fileno())
        client.sweep()
        own.pgconn.untrace()
    assert trace.read_text().count("ReadyForQuery") == 1
