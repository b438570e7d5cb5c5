"""Workers take turns to sweep."""

import asyncio
import logging
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import AsyncClient, AsyncWorker, Client, Worker
from pgq_sql.worker._core._access import DatabaseAccess
from pgq_sql.worker._services import _sweeper
from support.commands.cli import pgq
from support.postgres.pgbouncer import PROGRAM, Pgbouncer
from support.postgres.servers import wait_until
from support.worker.workers import (
    NEVER,
    WAIT_TIMEOUT,
    Record,
    messages,
    running,
    set_timings,
    unreachable,
)

HOUR = timedelta(hours=1)
OFTEN = timedelta(milliseconds=20)
BLOCKED = "select 1 from pg_locks where locktype = 'advisory' and objid = 7 and not granted"


@pytest.fixture(autouse=True)
def prompt_sweeps(sweeps, monkeypatch):
    set_timings(monkeypatch, first_sweep=0, final_sweep_timeout=NEVER)


def add_old_dead_jobs(client, conn, count):
    """Add dead jobs past their retention to a queue that has no consumer."""
    client.create_queue("unserved", keep_dead=HOUR)
    client.enqueue_many("unserved", [None] * count)
    conn.execute(
        "select pgq_sql.dead_letter(c.job_id, c.token) from pgq_sql.claim('unserved', 'w', %s) c",
        [count],
    )
    conn.execute("update pgq_sql.dead_job set dead_at = dead_at - interval '10 years'")
    assert dead_jobs(conn) == count


def dead_jobs(conn):
    return conn.execute("select count(*) from pgq_sql.dead_job").fetchone()[0]


def replace_history_sweep(conn, statement):
    """Make each sweep end with `statement`."""
    conn.execute(
        "create or replace function pgq_sql._sweep_history() returns bigint language plpgsql"
        f" as $$ begin {statement}; return 0; end $$"
    )


def test_short_lived_worker_catches_up_with_the_worker_capability(client, conn, role):
    dsn = role()
    client.grant_access(conninfo_to_dict(dsn)["user"], "worker")
    add_old_dead_jobs(client, conn, 1001)
    with Client(dsn) as limited:
        Worker(limited, {"q": repr}, sweep_interval=HOUR).run(until_idle=True)
    assert dead_jobs(conn) == 0


def test_short_lived_worker_asks_before_its_first_turn(client, conn, database, monkeypatch):
    set_timings(monkeypatch, first_sweep=NEVER)
    add_old_dead_jobs(client, conn, 1)
    replace_history_sweep(conn, "perform pgq_sql.enqueue('q')")

    async def handle(job):
        pass

    async def work(sweep_interval):
        async with AsyncClient(database) as own:
            worker = AsyncWorker(own, {"q": handle}, sweep_interval=sweep_interval)
            return (await worker.run(until_idle=True)).acked

    assert (asyncio.run(work(None)), dead_jobs(conn)) == (0, 1)
    # The worker also runs the job that the sweep adds.
    assert (asyncio.run(work(HOUR)), dead_jobs(conn)) == (1, 0)


def test_one_worker_sweeps_for_all(client, proxy):
    with Client(proxy.dsn) as proxied, ThreadPoolExecutor(4) as executor:
        workers = [Worker(proxied, {"q": repr}, sweep_interval=HOUR) for _ in range(4)]
        list(executor.map(lambda worker: worker.run(until_idle=True), workers))
    assert proxy.count("reserve_sweep(") > 4
    assert proxy.count(".sweep(") == 1


def test_forwarder_sweeps_unless_turned_off(client, conn, database):
    add_old_dead_jobs(client, conn, 1)
    arguments = ["outbox", "q", "--target-dsn", database, "--until-idle"]
    pgq(database, *arguments, "--sweep-interval", "off")
    assert dead_jobs(conn) == 1
    pgq(database, *arguments)
    assert dead_jobs(conn) == 0


@pytest.mark.skipif(PROGRAM is None, reason="pgbouncer is not installed")
@pytest.mark.fresh
def test_sweep_behind_a_transaction_pooler(client, conn, server):
    add_old_dead_jobs(client, conn, 1)
    conn.execute(
        f'alter database "{conn.info.dbname}" set default_transaction_isolation = serializable'
    )
    with Pgbouncer(server, size=2) as pooler:
        with Client(pooler.dsn(conn.info.dbname, server.owner)) as pooled:
            Worker(pooled, {"q": repr}, listen=False).run(until_idle=True)
        assert dead_jobs(conn) == 0


def test_open_reservation_blocks_no_later_turn(client, conn):
    with conn.transaction():
        assert not client.reserve_sweep(HOUR, conn=conn)
        assert client.reserve_sweep(HOUR)
        client.sweep(0)  # leaves its work undone, which makes the next turn due
        assert not client.reserve_sweep(HOUR)


def test_blocked_sweep_delays_neither_jobs_nor_exit(client, conn, caplog):
    replace_history_sweep(conn, "perform pg_advisory_xact_lock(7)")
    record = Record()
    with conn.transaction():
        conn.execute("select pg_advisory_xact_lock(7)")
        with running(Worker(client, {"q": record}, sweep_interval=HOUR)) as result:
            wait_until(lambda: conn.execute(BLOCKED).fetchall(), WAIT_TIMEOUT)
            client.enqueue("q")
            record.wait(1)
    assert result.result().acked == 1
    assert messages(caplog.records, logging.WARNING) == []


def test_wait_of_a_short_lived_worker_is_limited(client, conn, monkeypatch):
    set_timings(monkeypatch, final_sweep_timeout=0.05, long_call_timeout=NEVER)
    replace_history_sweep(conn, "perform pg_advisory_xact_lock(7)")
    client.enqueue("q")
    with conn.transaction():
        conn.execute("select pg_advisory_xact_lock(7)")
        assert Worker(client, {"q": repr}).run(until_idle=True).acked == 1


@pytest.mark.parametrize(("brings_jobs", "left"), [(True, 0), (False, 1)])
def test_wait_starts_again_while_the_sweep_brings_jobs(
    client, conn, connect, database, monkeypatch, brings_jobs, left
):
    set_timings(monkeypatch, first_sweep=NEVER, long_call_timeout=NEVER)
    monkeypatch.setattr(_sweeper, "ROWS_PER_SWEEP", 2)
    add_old_dead_jobs(client, conn, 3)
    # The first call leaves one dead job. The second waits for the lock.
    replace_history_sweep(
        conn, "perform pg_advisory_xact_lock(7) where not exists (select from pgq_sql.dead_job)"
    )
    holder = connect(database)
    holder.execute("select pg_advisory_lock(7)")
    request = _sweeper.Sweeper.request

    def time_out_the_first_wait(sweeper, claimed):
        is_first = not sweeper._requested
        has_begun = request(sweeper, claimed)
        if is_first:
            wait_until(lambda: conn.execute(BLOCKED).fetchall(), WAIT_TIMEOUT)
            if brings_jobs:
                client.enqueue("q")
            sweeper.awaited_until = time.monotonic()
        elif has_begun:
            holder.execute("select pg_advisory_unlock_all()")
        return has_begun

    monkeypatch.setattr(_sweeper.Sweeper, "request", time_out_the_first_wait)
    Worker(client, {"q": repr}, sweep_interval=HOUR).run(until_idle=True)
    assert dead_jobs(conn) == left


def test_a_refused_connection_does_not_waste_the_turn(client, conn, monkeypatch):
    monkeypatch.setattr(DatabaseAccess, "long_session", unreachable)
    add_old_dead_jobs(client, conn, 3)
    Worker(client, {"q": repr}, sweep_interval=HOUR).run(until_idle=True)
    assert dead_jobs(conn) == 0


def test_failing_sweep_is_logged_once(client, conn, caplog):
    replace_history_sweep(conn, "raise query_canceled")
    worker = Worker(client, {"q": repr}, sweep_interval=OFTEN)
    with caplog.at_level(logging.DEBUG, "pgq_sql.worker"), running(worker):
        wait_until(lambda: caplog.text.count("cannot sweep") >= 3, WAIT_TIMEOUT)
        assert worker.health().ready
        replace_history_sweep(conn, "null")
        wait_until(lambda: "sweeping resumed" in caplog.text, WAIT_TIMEOUT)
    (warning,) = messages(caplog.records, logging.WARNING)
    assert warning.startswith("cannot sweep: QueryCanceled")
