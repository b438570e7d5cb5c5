"""A worker does not end before it has handled the response to a resent settlement."""

import threading
import time

import psycopg
import pytest

from pgq_sql import Report, Worker
from pgq_sql.worker._core import _dispatcher
from pgq_sql.worker._core._exchange import Exchange
from support.postgres.servers import wait_until
from support.worker.workers import SECOND, WAIT_TIMEOUT, Gate, running


@pytest.fixture
def holder(database):
    """A connection whose transaction stays open until the test ends it."""
    with psycopg.connect(database) as conn:
        yield conn


@pytest.fixture
def resending(monkeypatch):
    """Is set when the resender makes its first call."""
    event, send = threading.Event(), Exchange.send

    def observed(self, *arguments):
        if threading.current_thread().name == "pgq-resender":
            event.set()
        return send(self, *arguments)

    monkeypatch.setattr(Exchange, "send", observed)
    return event


def test_until_idle_counts_the_job_and_runs_its_dependent(client, holder, resending, monkeypatch):
    conclude = _dispatcher.conclude

    def conclude_slowly(settlement, response):
        outcome = conclude(settlement, response)
        if settlement.job.job_id == first:
            time.sleep(0.5)
        return outcome

    def handle(job):
        if job.job_id == first:
            client.signal(first, "approved", conn=holder)

    def unlock():
        resending.wait(WAIT_TIMEOUT)
        holder.commit()

    monkeypatch.setattr(_dispatcher, "conclude", conclude_slowly)
    first = client.enqueue("q").job_id
    client.enqueue("q", depends_on=[first])
    thread = threading.Thread(target=unlock)
    thread.start()
    worker = Worker(client, {"q": handle}, poll_interval=SECOND / 50)
    worker.run(until_idle=True)
    thread.join()
    assert worker.report == Report(claimed=2, acked=2)


def test_the_drain_ends_with_the_response(client, holder, resending):
    gate = Gate()
    job_id = client.enqueue("q").job_id
    worker = Worker(client, {"q": gate}, drain_timeout=2 * WAIT_TIMEOUT * SECOND)
    with running(worker):
        gate.wait(1)
        client.signal(job_id, "approved", conn=holder)
        worker.stop()
        gate.open.set()
        wait_until(resending.is_set, WAIT_TIMEOUT)
        holder.commit()
    assert worker.report == Report(claimed=1, acked=1)
