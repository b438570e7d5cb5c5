"""A healthy worker that begins to stop passes its leases to announce_stop."""

import threading
import time
from datetime import timedelta

import pytest

from pgq_sql import Worker
from pgq_sql.worker._core._announcer import Announcer
from pgq_sql.worker._core._dispatcher import Dispatcher
from pgq_sql.worker._core._exchange import Exchange
from pgq_sql.worker._runtime._timings import TIMINGS
from support.install.upgrade import column
from support.postgres.servers import wait_until
from support.worker.handlers import every_worker, note, until_noted, wait_for_note
from support.worker.proxied_worker import Work, running_worker
from support.worker.workers import WAIT_TIMEOUT, Gate, running, set_timings


def announced(conn):
    return column(conn, "select job_id from pgq_sql.stopping_lease order by 1")


def wait_announced(conn, *job_ids):
    wait_until(lambda: announced(conn) == list(job_ids), WAIT_TIMEOUT)


async def run_until_told(job, _):
    note(job.job_id, "started")
    await until_noted(job, "finish")


@every_worker
def test_every_worker_announces_and_then_finishes_its_job(
    mode, client, conn, database, monkeypatch
):
    monkeypatch.setenv("PGQ_DSN", database)
    conn.execute("create table notes (id serial, job_id bigint, text text)")
    job_id = mode.enqueue(client, run_until_told)
    with mode.running(client) as worker:
        wait_for_note(conn, job_id, "started")
        assert announced(conn) == []
        worker.stop()
        wait_announced(conn, job_id)
        note(job_id, "finish")
    assert worker.report.acked == 1


@every_worker
def test_a_second_stop_at_once_uses_no_attempt(mode, client, conn, database, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", database)
    set_timings(monkeypatch, final_report_timeout=WAIT_TIMEOUT)
    conn.execute("create table notes (id serial, job_id bigint, text text)")
    job_id = mode.enqueue(client, run_until_told)
    with mode.running(client) as worker:
        wait_for_note(conn, job_id, "started")
        worker.stop()
        worker.stop(now=True)
    note(job_id, "finish")
    conn.execute("update pgq_sql.job set lease_until = now()")
    conn.execute("select pgq_sql.sweep()")
    assert conn.execute("select state, attempt from pgq_sql.jobs").fetchall() == [("ready", 0)]


def test_a_second_stop_does_not_wait_for_an_announcement_that_hangs(client, conn):
    gate = Gate()
    client.enqueue("q")
    with conn.transaction():
        conn.execute("lock pgq_sql.stopping_lease in share mode")
        with running(worker := Worker(client, {"q": gate})):
            gate.wait(1)
            worker.stop()
            worker.stop(now=True)
            began = time.monotonic()
        assert time.monotonic() - began < TIMINGS.call_timeout / 2
    gate.open.set()


def test_a_blocked_dispatcher_delays_only_the_claim_in_progress(client, conn, monkeypatch):
    gate, claimed, resume, send = Gate(), threading.Event(), threading.Event(), Exchange.send

    def slow_second_claim(*arguments):
        reply = send(*arguments)
        if any(job.payload == 2 for poll in reply.polls for job in poll.jobs):
            claimed.set()
            resume.wait(2 * WAIT_TIMEOUT)
        return reply

    def drain_once_both_run(dispatcher, drain=Dispatcher._drain):
        # The worker would release a job that has not started, and leave no lease to announce.
        gate.wait(2)
        drain(dispatcher)

    monkeypatch.setattr(Exchange, "send", slow_second_claim)
    monkeypatch.setattr(Dispatcher, "_drain", drain_once_both_run)
    first = client.enqueue("q", 1).job_id
    worker = Worker(client, {"q": gate})
    with running(worker):
        gate.wait(1)
        second = client.enqueue("q", 2).job_id
        assert claimed.wait(WAIT_TIMEOUT)
        worker.stop()
        wait_announced(conn, first)
        resume.set()
        wait_announced(conn, first, second)
        gate.open.set()


def test_a_locked_job_does_not_delay_the_call(client, conn):
    gate = Gate()
    job_id = client.enqueue("q").job_id
    worker = Worker(client, {"q": gate})
    with running(worker):
        gate.wait(1)
        with conn.transaction():
            conn.execute("select from pgq_sql.job for update")
            worker.stop()
            wait_announced(conn, job_id)
        gate.open.set()


def test_the_call_is_repeated_after_a_connection_error(client, conn, proxy):
    job_id = client.enqueue("q").job_id
    trap, work = proxy.trap("announce_stop(", executed=False), Work()
    work.go.clear()
    with running_worker("sync", proxy.dsn, work) as started:
        work.wait(1)
        started.worker.stop()
        trap.wait()
        wait_announced(conn, job_id)
        work.go.set()


@pytest.fixture
def begun(monkeypatch):
    """The list of the announcers that were told to begin."""
    found = []
    monkeypatch.setattr(Announcer, "begin", lambda self: found.append(self))
    return found


def test_the_announcement_can_be_turned_off(client, begun):
    gate = Gate()
    client.enqueue("q")
    with running(worker := Worker(client, {"q": gate}, announce_stop=False)):
        gate.wait(1)
        worker.stop()
        gate.open.set()
    assert begun == []


def test_an_unhealthy_worker_announces_nothing_even_if_it_recovers(client, database, begun):
    client.enqueue("q", max_attempts=1)
    unblock = threading.Event()
    work = Work(act=lambda _: unblock.wait(WAIT_TIMEOUT))
    options = {"timeout": timedelta(seconds=0.1), "max_abandoned": 0}
    with running_worker("sync", database, work, **options) as started:
        work.wait(1)
        wait_until(lambda: not started.worker.health().live, WAIT_TIMEOUT)
        started.worker.stop()
        unblock.set()
    assert begun == []


def test_a_worker_that_an_error_stops_announces_nothing(client, begun):
    gate = Gate()
    client.enqueue("q")
    worker = Worker(client, {"q": gate})
    with pytest.raises(RuntimeError, match="a thread failed"), running(worker):  # noqa: PT012
        gate.wait(1)
        worker._fail(RuntimeError("a thread failed"))
        gate.open.set()
    assert begun == []
