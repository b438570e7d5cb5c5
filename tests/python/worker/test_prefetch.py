"""Claimed jobs start soon or are released, and a crash cannot dead-letter them while they wait."""

import asyncio
import threading
import time
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from pgq_sql import Worker
from pgq_sql.worker._core import _prefetch
from pgq_sql.worker._core._handler_calls import HandlerCalls
from pgq_sql.worker._core._prefetch import Prefetch
from pgq_sql.worker._core._waiting import WaitingCalls
from pgq_sql.worker._runners._threads import ThreadRunner
from pgq_sql.worker._runtime._watchdog import Bell
from support.postgres.servers import wait_until
from support.worker.proxied_worker import Work, both, running_worker
from support.worker.workers import WAIT_TIMEOUT, Record, running, set_timings, states


@pytest.fixture
def after_fast_jobs(monkeypatch):
    """Workers begin with a very high rate, and keep it until they release jobs."""
    init = Prefetch.__init__

    def fast(self, limit, **options):
        init(self, limit, **options)
        self.calls.per_second = 1e6

    monkeypatch.setattr(Prefetch, "__init__", fast)
    monkeypatch.setattr(Prefetch, "measure", lambda _: None)


@both
@pytest.mark.usefixtures("prefetch_releases")
def test_releases_jobs_behind_slow_handlers(client, conn, database, kind, after_fast_jobs):
    client.enqueue_many("q", list(range(10)))
    work = Work()
    work.go.clear()
    with running_worker(kind, database, work, concurrency=2) as worker:
        worker.wait(released=8)
        assert states(conn) == [("running", 1)] * 2 + [("ready", 0)] * 8
        client.enqueue("q", "urgent", priority=1)
        work.go.set()
        worker.wait(acked=11)
    assert "urgent" in [job.payload for job in work.jobs[2:4]]


@both
@pytest.mark.usefixtures("prefetch_releases", "after_fast_jobs")
def test_returned_jobs_keep_their_place_in_a_backlog(client, database, kind):
    client.enqueue_many("q", list(range(300)))
    work = Work()
    work.go.clear()
    with running_worker(kind, database, work, concurrency=1, prefetch=50) as worker:
        worker.wait(released=50)
        work.go.set()
        worker.wait(acked=300)
    assert max(place - job.payload for place, job in enumerate(work.jobs)) < 60


@pytest.mark.usefixtures("prefetch_releases", "after_fast_jobs")
def test_an_overdue_job_does_not_start_while_the_dispatcher_is_busy(client, database, monkeypatch):
    client.enqueue_many("q", [1, 2])
    work, overdue = Work(), HandlerCalls.unclaim_overdue
    work.go.clear()

    def stall(self):
        if len(work.jobs) == 1 and self.start_deadline <= time.monotonic():
            work.go.set()
            wait_until(lambda: self.settlements, WAIT_TIMEOUT)
            time.sleep(0.1)
        overdue(self)

    monkeypatch.setattr(HandlerCalls, "unclaim_overdue", stall)
    with running_worker("sync", database, work, concurrency=1) as worker:
        worker.wait(acked=2)
    assert worker.report.released >= 1


def test_a_handler_that_cancels_its_own_task_leaves_the_loop_idle(client, database, monkeypatch):
    starts, start_next = [], HandlerCalls.start_next
    monkeypatch.setattr(HandlerCalls, "start_next", lambda it: starts.append(1) or start_next(it))
    work = Work(act=lambda _: asyncio.current_task().cancel())
    with running_worker("async", database, work) as worker:
        for count in (1, 2, 3):
            client.enqueue("q")
            worker.wait(claimed=count)
    assert len(starts) <= 6


def test_blocked_loop_holds_one_waiting_job(client, conn, database, monkeypatch):
    set_timings(monkeypatch, max_prefetch_wait=0.1)
    client.enqueue_many("q", list(range(10)))
    unblock = threading.Event()
    work = Work(act=lambda _: unblock.wait(WAIT_TIMEOUT))
    with running_worker("async", database, work) as worker:
        worker.wait(released=9, claimed=11)
        assert states(conn).count(("ready", 0)) >= 8
        work.go.clear()
        unblock.set()
        work.wait(10)  # all run concurrently again
        work.go.set()
        worker.wait(acked=10)


@both
def test_last_attempt_never_waits(client, conn, database, kind, after_fast_jobs):
    client.enqueue("q", "has attempts left")
    client.enqueue_many("q", [1, 2, 3], max_attempts=1)
    work = Work()
    work.go.clear()
    with running_worker(kind, database, work, concurrency=2) as worker:
        work.wait(2)
        worker.wait(released=1)
        assert {job.payload for job in work.jobs} == {1, 2}
        assert states(conn) == [("running", 1)] * 3 + [("ready", 0)]
        work.go.set()
        worker.wait(acked=4)


def test_single_attempt_queue_keeps_its_order(client):
    client.enqueue_many("q", list(range(60)), max_attempts=1)
    record = Record()
    assert Worker(client, {"q": record}, concurrency=1).run(until_idle=True).released == 0
    assert record.payloads == list(range(60))


def test_last_attempts_do_not_stop_the_prefetch_of_other_queues(client, conn, after_fast_jobs):
    """An old job on its last attempt pauses the prefetch of its queue for hours."""
    client.create_queue("once")
    work = Work()
    work.go.clear()
    client.enqueue("q", 0)
    worker = Worker(client, {"q": work.sync, "once": work.sync}, concurrency=1, listen=False)
    with running(worker):
        work.wait(1)
        client.enqueue("once", 1, max_attempts=1, run_at=datetime.now(UTC) - timedelta(hours=1))
        wait_until(lambda: worker.report.released == 1, WAIT_TIMEOUT)
        client.enqueue_many("q", [2, 3])
        wait_until(lambda: states(conn).count(("running", 1)) == 3, WAIT_TIMEOUT)
        work.go.set()
        wait_until(lambda: worker.report.acked == 4, WAIT_TIMEOUT)


def test_large_payloads_reduce_prefetch(client, database, after_fast_jobs, monkeypatch):
    monkeypatch.setattr(_prefetch, "PREFETCH_BYTES", 35_000)
    work = Work()
    work.go.clear()
    client.enqueue("q", "x" * 10_000)
    with running_worker("sync", database, work, concurrency=1) as worker:
        work.wait(1)
        client.enqueue_many("q", ["x" * 10_000] * 10)
        worker.wait(claimed=4)
        assert worker.report.claimed == 4
        work.go.set()


def test_a_start_wakes_a_dispatcher_that_waits_for_room(client, database, monkeypatch):
    init, wait, wake = WaitingCalls.__init__, Bell.wait, ThreadRunner.wake
    pending = []

    def after_a_release(self, *arguments):
        init(self, *arguments)
        self.take_all()

    def start_handlers_and_wait(self, seconds):
        while pending and pending[0][0] is threading.current_thread():
            wake(*pending.pop()[1:])
        wait(self, seconds)

    monkeypatch.setattr(WaitingCalls, "__init__", after_a_release)
    monkeypatch.setattr(Bell, "wait", start_handlers_and_wait)
    monkeypatch.setattr(
        ThreadRunner, "wake", lambda *call: pending.append((threading.current_thread(), *call))
    )
    client.enqueue_many("q", [1, 2])
    work = Work()
    work.go.clear()
    with running_worker("sync", database, work, concurrency=2, listen=False) as worker:
        work.wait(2)
        assert worker.report.acked == 0
        work.go.set()


def test_a_long_pause_ends_when_the_backlog_is_gone(client):
    worker = Worker(client, {"q": Record()})
    with running(worker):
        wait_until(lambda: worker.health().ready, WAIT_TIMEOUT)
        poller = worker._dispatcher._pollers["q"]
        poller.pause_prefetch(86400)
        client.enqueue("q", 1)
        wait_until(lambda: poller.prefetch_resumes_at < time.monotonic() + 60, WAIT_TIMEOUT)


def test_unexpected_large_payloads_end_the_claim(client, database, after_fast_jobs):
    client.enqueue_many("q", ["x" * 900_000] * 8)
    work = Work()
    work.go.clear()
    with running_worker("sync", database, work, concurrency=1) as worker:
        work.wait(1)
        claimed = worker.report.claimed
        work.go.set()
    assert claimed == 5


@pytest.mark.parametrize(
    ("claims", "in_threads", "in_children"),
    [
        ([0.001, 0.001], 50, 200),
        ([0.001] + [5] * 100, 50, 200),
        ([0.001] + [0.125] * 200, 375, 375),
        ([0.125, 0.125], 375, 375),
        ([5, 5], 500, 500),
        ([5, 5, 0.001], 50, 200),
    ],
)
def test_the_prefetch_lasts_for_three_of_the_fastest_claims(claims, in_threads, in_children):
    for has_children, expected in (False, in_threads), (True, in_children):
        prefetch = Prefetch(1000, slots=8, has_children=has_children)
        prefetch.calls.per_second = 1000
        for seconds in claims:
            prefetch.note_claim(seconds)
        assert prefetch.ahead(prefetch.calls) == expected


@pytest.mark.parametrize(("run_time", "expected"), [(0.001, 24), (0.25, 12), (5, 3)])
def test_the_distance_adds_only_calls_that_the_slots_can_start(monkeypatch, run_time, expected):
    """All slots become free during one claim, whatever the speed of their handlers."""
    clock = SimpleNamespace(monotonic=lambda: 0)
    monkeypatch.setattr(_prefetch, "time", clock)
    prefetch = Prefetch(1000, slots=8, has_children=False)
    prefetch.measure()
    prefetch.note_claim(0.125)
    prefetch.calls.finished, prefetch.run_seconds = 8, 8 * run_time
    clock.monotonic = lambda: 0.125
    prefetch.measure()
    assert prefetch.ahead(prefetch.calls) == expected


def test_the_worker_measures_the_run_time_of_its_handlers(client):
    client.enqueue_many("q", list(range(8)))
    worker = Worker(client, {"q": lambda _: time.sleep(0.1)})
    with running(worker):
        wait_until(lambda: worker.report.acked == 8, WAIT_TIMEOUT)
        assert worker._dispatcher._calls.prefetch._run_time > 0.05
