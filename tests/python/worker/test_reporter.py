"""Workers report themselves and their counts."""

import asyncio
import json
import os
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import AsyncClient, AsyncWorker, Client, Worker
from pgq_sql.worker._core._session import OwnSession
from support.commands.cli import pgq, pgq_json
from support.postgres.servers import wait_until
from support.worker.workers import WAIT_TIMEOUT, Gate, running, set_timings

QUEUE_OPTIONS = {"max_attempts": 2}


@pytest.fixture(autouse=True)
def frequent_reports(monkeypatch):
    set_timings(monkeypatch, first_report=0, final_report_timeout=WAIT_TIMEOUT)


def total(client):
    (point,) = client.queue_series("q", step=timedelta(hours=1))
    return point


def divide(job):
    return 1 / job.payload


def run_threads(dsn):
    with Client(dsn, dumps=lambda value: json.dumps([value])) as client:
        Worker(client, {"q*": divide}).run(until_idle=True)


def run_tasks(dsn):
    async def handle(job):
        return divide(job)

    async def work():
        async with AsyncClient(dsn) as client:
            await AsyncWorker(client, {"q*": handle}).run(until_idle=True)

    asyncio.run(work())


@pytest.mark.parametrize("run", [run_threads, run_tasks])
def test_final_report_has_all_outcomes(client, database, run):
    client.enqueue_many("q", [0, 1, 2])
    run(database)
    (row,) = pgq_json(database, "workers", "q")
    assert (row["state"], row["queues"], row["pid"]) == ("stopped", ["q*"], os.getpid())
    assert row["worker"] in pgq(database, "workers").out
    assert pgq(database, "throughput").out.endswith("total: 2 completed, 1 retried, 1 dead\n")
    point = total(client)
    assert timedelta(0) < point.avg_run <= point.max_run
    assert timedelta(0) < point.avg_wait <= point.max_wait


@pytest.mark.lab
def test_child_processes_are_reported_by_the_parent(client):
    client.enqueue("q")
    Worker(client, {"q": repr}, processes=1).run(until_idle=True)
    assert [(one.pid, one.concurrency) for one in client.list_workers()] == [(os.getpid(), 1)]
    assert total(client).completed == 1
    assert total(client).max_run is not None


@pytest.mark.parametrize("committed", [False, True])
def test_failed_report_is_counted_once(client, monkeypatch, committed):
    call, failed = OwnSession.call, []

    def fail_once(self, function, *rest, **arguments):
        if failed or not json.loads(arguments.get("counts", "{}")).get("q", {}).get("completed"):
            return call(self, function, *rest, **arguments)
        if committed:
            call(self, function, *rest, **arguments)
        failed.append(function)
        raise psycopg.OperationalError("simulated outage")

    monkeypatch.setattr(OwnSession, "call", fail_once)
    client.enqueue("q")
    gate = Gate()
    with running(Worker(client, {"q": gate}, report_interval=timedelta(milliseconds=20))):
        wait_until(lambda: [(w.state, w.running) for w in client.list_workers()] == [("live", 1)])
        gate.open.set()
        wait_until(lambda: failed)
    assert total(client).completed == 1


def test_blocked_report_blocks_neither_claims_nor_exit(client, conn, monkeypatch, set_call_timeout):
    set_timings(monkeypatch, final_report_timeout=0.01)
    set_call_timeout(10 * WAIT_TIMEOUT)
    waiting = "select 1 from pg_locks where relation = 'pgq_sql.worker_report'::regclass"
    worker = Worker(client, {"q": divide})
    with conn.transaction():
        conn.execute("lock table pgq_sql.worker_report")
        with running(worker) as result:
            wait_until(lambda: conn.execute(waiting + " and not granted").fetchall())
            client.enqueue("q", 1)
            wait_until(lambda: worker.report.acked)
    assert result.result().acked == 1


def test_open_report_does_not_block_another(client, conn, connect):
    counts = {"q": {"completed": 1}}
    client.report_worker("first", ["q"], counts=counts)
    with conn.transaction():
        client.report_worker("first", ["q"], counts=counts, conn=conn)
        other = connect(options="-c lock_timeout=1s")
        client.report_worker("second", ["q"], counts=counts, conn=other)
    assert total(client).completed == 3
