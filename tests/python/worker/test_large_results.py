"""A worker sends large results in several calls."""

import threading
from datetime import timedelta

import pytest

from pgq_sql import Worker
from pgq_sql.worker._core import _exchange
from pgq_sql.worker._core._dispatcher import Dispatcher
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.worker.workers import WAIT_TIMEOUT, running

SIZES = [400, 400, 3000, 400, 400, 400]
CALLS = """select array_agg(n order by n) from (
    select sum(length(result #>> '{}'))::int as n from pgq_sql.done_job
    group by xmin::text) calls"""


@pytest.fixture
def jobs(client, monkeypatch):
    """Jobs whose results all wait for the same exchange."""
    monkeypatch.setattr(_exchange, "MAX_RESULT_TEXT", 1000)
    take = Dispatcher._take_settlements

    def take_all(dispatcher):
        wait_until(lambda: not dispatcher._calls.active, WAIT_TIMEOUT)
        return take(dispatcher)

    monkeypatch.setattr(Dispatcher, "_take_settlements", take_all)
    client.alter_queue("q", keep_done=timedelta(days=1))
    return [one.job_id for one in client.enqueue_many("q", SIZES)]


@pytest.mark.usefixtures("jobs")
def test_a_stopping_worker_sends_every_part(client, conn):
    started = threading.Barrier(len(SIZES), action=lambda: worker.stop())

    def handle(job):
        started.wait(WAIT_TIMEOUT)
        return "x" * job.payload

    worker = Worker(client, {"q": handle})
    worker.run()

    *smaller, largest = scalar(conn, CALLS)
    assert (sum(smaller), max(smaller), largest) == (2000, 800, 3000)


def test_an_unsent_result_keeps_its_lease(client, conn, jobs, monkeypatch):
    call, renewed = _exchange.combined_call, []
    lease = "select min(lease_until) from pgq_sql.job"

    def call_after_a_renewal(session, claimer, settlements, *others):
        if settlements:
            before = scalar(conn, lease)
            wait_until(lambda: scalar(conn, lease) > before, WAIT_TIMEOUT)
            renewed.extend(one.job.job_id for one in settlements)
        call(session, claimer, settlements, *others)

    monkeypatch.setattr(_exchange, "combined_call", call_after_a_renewal)
    handlers = {"q": lambda job: "x" * job.payload}
    Worker(client, handlers, renew_interval=timedelta(seconds=0.1)).run(until_idle=True)
    assert sorted(renewed) == jobs
    assert sum(scalar(conn, CALLS)) == sum(SIZES)


def test_a_locked_job_in_one_part_loses_no_result(client, conn, connect, jobs):
    locker = connect(autocommit=False)

    def handle(job):
        if job.job_id == jobs[3]:
            locker.execute("select from pgq_sql.job where id = %s for update", [job.job_id])
        return "x" * job.payload

    def wait_for_done(count):
        done = "select count(*) from pgq_sql.done_job where attempt = 1"
        wait_until(lambda: scalar(conn, done) == count, WAIT_TIMEOUT)

    with running(Worker(client, {"q": handle})):
        wait_for_done(len(SIZES) - 1)
        locker.commit()
        wait_for_done(len(SIZES))
    assert sum(scalar(conn, CALLS)) == sum(SIZES)
