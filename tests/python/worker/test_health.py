"""Handlers that ignore their timeout, stalls, and the health that the worker reports."""

import asyncio
import ctypes
import logging
import threading
from contextlib import suppress
from datetime import timedelta

import pytest
from django.db.utils import ConnectionHandler

from pgq_sql import Consumer, Health, Report, Worker
from pgq_sql.worker._core._exchange import Exchange
from pgq_sql.worker._runtime import _django
from support.postgres.servers import wait_until
from support.schema.consumers import run_async
from support.worker.proxied_worker import Work, both, running_worker
from support.worker.workers import (
    WAIT_TIMEOUT,
    Gate,
    Record,
    messages,
    running,
    set_timings,
    unreachable,
)

QUEUE_OPTIONS = {"max_attempts": 1}
TIMEOUT = timedelta(seconds=0.2)


@pytest.fixture(autouse=True)
def short_grace(monkeypatch):
    set_timings(monkeypatch, cancel_grace=0.05)


class Hang(Work):
    """Waits for `go` if the payload is "hang", and ignores cancellation."""

    def sync(self, job):
        if job.payload == "hang":
            self.go.wait(WAIT_TIMEOUT)

    async def coroutine(self, job):
        while job.payload == "hang" and not self.go.is_set():
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(0.01)


@both
def test_replaces_handlers_up_to_the_bound(client, database, kind, caplog):
    work = Hang()
    work.go.clear()
    client.enqueue_many("q", ["hang", "fine"])
    with running_worker(kind, database, work, timeout=TIMEOUT, concurrency=2, max_abandoned=1) as w:
        try:
            w.wait(dead=1, acked=1)
            replaced = Health(live=True, ready=True, abandoned=1)
            wait_until(lambda: w.worker.health() == replaced, WAIT_TIMEOUT)
            client.enqueue("q", "hang")
            wait_until(lambda: "1 are already abandoned" in caplog.text, WAIT_TIMEOUT)
            assert "--processes, which kills such a handler" in caplog.text
            assert not w.worker.health().live
        finally:
            work.go.set()
        wait_until(lambda: w.worker.health() == Health(live=True, ready=True), WAIT_TIMEOUT)


def test_loop_blocked_past_timeout_is_unhealthy(client, database):
    unblock = threading.Event()
    client.enqueue("q")
    work = Work(act=lambda _: unblock.wait(WAIT_TIMEOUT))
    with running_worker("async", database, work, timeout=TIMEOUT) as w:
        w.wait(dead=1)
        wait_until(lambda: not w.worker.health().live, WAIT_TIMEOUT)
        unblock.set()
        wait_until(lambda: w.worker.health().ready, WAIT_TIMEOUT)


@pytest.mark.parametrize("django", [False, True])
def test_timeout_covers_only_the_handler(client, database, monkeypatch, django):
    """The second coroutine blocks the loop until it times out. Its neighbours are acked."""
    monkeypatch.setattr(_django, "_connections", lambda: ConnectionHandler({}) if django else None)

    async def handle(job):
        if job.payload == 2:
            job.lost.wait(WAIT_TIMEOUT)

    client.enqueue_many("q", [1, 2, 3])
    # The neighbours must return within the timeout, also on a busy machine.
    report = run_async(database, {"q": Consumer(handle, timeout=5 * TIMEOUT)})
    assert report == Report(claimed=3, acked=2, dead=1)


def test_logs_a_handler_that_holds_the_gil(client, caplog, monkeypatch):
    set_timings(monkeypatch, min_stall=0)
    client.enqueue("q", visibility_timeout=timedelta(seconds=0.6))
    Worker(client, {"q": lambda _: ctypes.PyDLL(None).usleep(700_000)}).run(until_idle=True)
    assert any("--processes" in line for line in messages(caplog.records, logging.WARNING))


def test_health_follows_the_life_cycle(client, monkeypatch):
    gate = Gate()
    worker = Worker(client, {"q": gate, "missing": Record()}, poll_interval=TIMEOUT / 10)

    def expect(*problems):
        health = Health(live=True, ready=not problems, problems=problems)
        wait_until(lambda: worker.health() == health, WAIT_TIMEOUT, message=str(health))

    assert not worker.health().live
    with running(worker):
        expect("cannot claim from these queues: missing")
        client.create_queue("missing")
        expect()
        with monkeypatch.context() as outage:
            outage.setattr(Exchange, "_send", unreachable)
            expect("the database is unavailable: OperationalError: simulated outage")
        client.enqueue("q")
        gate.wait(1)
        worker.stop()
        expect("the worker is stopping")
        gate.open.set()
    assert not worker.health().live
