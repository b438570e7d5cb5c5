"""A thread that has timed out stops at its next call of pgq_sql, and no retry overlaps it."""

import asyncio
import subprocess
import sys
import threading
import time
from contextlib import suppress

import pytest

from pgq_sql import BatchConsumer, Consumer, InvalidState, LeaseLost, Worker
from pgq_sql.tasks import Tasks, current_job
from support.postgres.servers import wait_until
from support.worker.handlers import (
    SECOND,
    WAIT_TIMEOUT,
    connect,
    in_runners,
    note,
    notes,
    outcomes,
    until_noted,
    wait_for_note,
)
from support.worker.workers import set_timings

QUEUE_OPTIONS = {"max_attempts": 2}
LIMIT = SECOND
"""The worker waits ten times as long, which is enough for a test's checks on a loaded machine."""
SHORT = SECOND / 10
TIMED_OUT = "pgq_sql.errors.HandlerTimeout: the handler timed out after"
in_process = in_runners("threads", "loop")


@pytest.fixture(autouse=True)
def _abandon_soon(monkeypatch):
    set_timings(monkeypatch, cancel_grace=0.1)


async def linger(work):
    """Ignore the timeout of the first attempt until the test notes "go"."""
    job = work[0] if isinstance(work, tuple) else work
    if job.attempt == 1 and job.payload != "quick":
        with suppress(asyncio.CancelledError):
            await until_noted(job, "go")
        await until_noted(job, "go")
        note(job.job_id, "ended")
    else:
        note(job.job_id, "ran")


def wait_until_abandoned(worker):
    wait_until(lambda: worker.health().abandoned, WAIT_TIMEOUT)


@in_process
def test_no_worker_gets_the_retry_until_the_handler_has_ended(mode, client, conn):
    job_id = client.enqueue("q", visibility_timeout=2 * SECOND).job_id
    with mode.running(client, Consumer(linger, timeout=LIMIT)) as worker:
        wait_until_abandoned(worker)
        time.sleep(2)  # the lease at the time of the timeout has ended
        assert client.claim("q", "other") == []
        assert client.get_job(job_id).state == "running"
        note(job_id, "go")
        wait_until(lambda: worker.report.acked, WAIT_TIMEOUT)
    assert notes(conn, job_id) == ["go", "ended", "ran"]
    assert outcomes(worker.report) == {"retried": 1, "acked": 1}


@in_process
def test_a_batch_waits_as_a_whole(mode, client):
    first, second = client.enqueue_many("q", [1, 2])
    with mode.running(client, BatchConsumer(linger, timeout=LIMIT)) as worker:
        wait_until_abandoned(worker)
        assert client.get_job(second.job_id).state == "running"
        note(first.job_id, "go")
        wait_until(lambda: worker.report.acked == 2, WAIT_TIMEOUT)


@in_runners("threads")
def test_the_group_and_on_failure_wait_for_the_last_attempt(mode, client, conn):
    client.alter_queue("q", group_limit=1)
    client.create_queue("failures")
    options = {"group_key": "g", "max_attempts": 1}
    first = client.enqueue("q", options={"on_failure": {"queue": "failures"}}, **options).job_id
    second = client.enqueue("q", "quick", **options).job_id
    with mode.running(client, Consumer(linger, timeout=LIMIT), concurrency=2) as worker:
        wait_until_abandoned(worker)
        assert (client.claim("q", "other"), client.claim("failures", "other")) == ([], [])
        assert notes(conn, second) == []
        note(first, "go")
        wait_until(lambda: worker.report.acked and worker.report.dead, WAIT_TIMEOUT)
    assert len(client.claim("failures", "other")) == 1


@in_process
def test_the_wait_ends_after_ten_times_the_timeout(mode, client, conn):
    job_id = client.enqueue("q", max_attempts=1).job_id
    began = time.monotonic()
    with mode.running(client, Consumer(linger, timeout=SHORT)) as worker:
        wait_until(lambda: worker.report.dead, WAIT_TIMEOUT)
        assert time.monotonic() - began >= 11 * SHORT.total_seconds()
        note(job_id, "go")
        wait_for_note(conn, job_id, "ended")


@in_runners("threads")
def test_until_idle_waits_for_the_settlement(mode, client):
    job_id = client.enqueue("q", max_attempts=1).job_id
    began = time.monotonic()
    assert outcomes(mode.run(client, Consumer(linger, timeout=SHORT))) == {"dead": 1}
    assert time.monotonic() - began >= 11 * SHORT.total_seconds()
    note(job_id, "go")


@in_runners("threads")
def test_the_timeout_is_recorded_before_max_run_time_ends_the_lease(mode, client, conn):
    job_id = client.enqueue("q", max_run_time=6 * SECOND).job_id
    with mode.running(client, Consumer(linger, timeout=LIMIT)) as worker:
        wait_until(lambda: worker.report.acked, WAIT_TIMEOUT)
        note(job_id, "go")
    assert client.get_job(job_id).last_error.startswith(TIMED_OUT)


@in_runners("threads")
def test_the_drain_waits_for_the_handler(mode, client, conn):
    job_id = client.enqueue("q").job_id
    with mode.running(client, Consumer(linger, timeout=LIMIT)) as worker:
        wait_until_abandoned(worker)
        worker.stop()
        time.sleep(0.5)
        assert client.claim("q", "other") == []
        note(job_id, "go")
    assert outcomes(worker.report) == {"retried": 1}


@in_runners("threads")
def test_the_end_of_the_drain_starts_no_retry_beside_the_thread(mode, client):
    job_id = client.enqueue("q").job_id
    with mode.running(client, Consumer(linger, timeout=LIMIT), drain_timeout=SHORT) as worker:
        wait_until_abandoned(worker)
    state = client.get_job(job_id).state
    note(job_id, "go")
    assert (worker.report.left, state) == (1, "running")


@in_runners("threads")
def test_a_job_can_be_cancelled_during_the_wait(mode, client):
    job_id = client.enqueue("q").job_id
    with mode.running(client, Consumer(linger, timeout=LIMIT)) as worker:
        wait_until_abandoned(worker)
        client.cancel(job_id)
        wait_until(lambda: worker.report.lost, WAIT_TIMEOUT)
    note(job_id, "go")
    assert outcomes(worker.report) == {"lost": 1}


@pytest.mark.parametrize("limit", ["timeout", "max_run_time"])
@pytest.mark.parametrize("kind", ["worker", "async_worker"])
def test_each_call_of_a_thread_raises(client, kind, limit):
    tasks, raised, ended = Tasks(client), {}, threading.Event()

    @tasks.task(queue="q")
    def follow_up() -> None: ...

    @tasks.task(queue="q", max_attempts=1, **{limit: LIMIT})
    def slow() -> None:
        job = current_job()
        job.set_progress("first")
        job.set_progress("last")
        job.lost.wait(WAIT_TIMEOUT)
        with connect() as own:
            calls = {
                "task": follow_up.enqueue,
                "client": lambda: client.enqueue("q"),
                "client with conn": lambda: client.enqueue("q", conn=own),
                "set_progress": lambda: job.set_progress("late"),
                "get_progress": job.get_progress,
                "child_results": job.child_results,
                "step": lambda: job.step("late", int),
                "sleep": lambda: job.sleep("late", SECOND),
                "transaction": lambda: job.transaction().__enter__(),
                "ack": lambda: job.ack(conn=own),
            }
            for name, call in calls.items():
                raised[name] = False
                try:
                    call()
                except LeaseLost:
                    raised[name] = True
        ended.set()

    job_id = slow.enqueue().job_id
    running = getattr(tasks, kind)().run(until_idle=True)
    report = asyncio.run(running) if kind == "async_worker" else running
    assert ended.wait(WAIT_TIMEOUT)
    assert [name for name in raised if not raised[name]] == []
    assert (report.claimed, report.acked) == (1, 0)
    assert client.get_job(job_id).progress == "last"


def test_a_cancelled_coroutine_can_enqueue_its_clean_up(client):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    def clean_up() -> None: ...

    @tasks.task(queue="q", timeout=LIMIT, max_attempts=1)
    async def slow() -> None:
        try:
            await asyncio.sleep(WAIT_TIMEOUT)
        finally:
            await clean_up.async_enqueue()

    slow.enqueue()
    assert outcomes(tasks.worker().run(until_idle=True)) == {"dead": 1, "acked": 1}


@pytest.mark.parametrize(("concurrency", "limit"), [(2, None), (8, 2)])
def test_run_raises_when_hung_threads_have_every_slot(client, concurrency, limit):
    unblock = threading.Event()
    client.enqueue_many("q", [1, 2, 3])
    consumer = Consumer(lambda _: unblock.wait(WAIT_TIMEOUT), timeout=SHORT, limit=limit)
    worker = Worker(client, {"q": consumer}, concurrency=concurrency, max_abandoned=1)
    try:
        with pytest.raises(InvalidState, match="occupy every slot"):
            worker.run()
    finally:
        unblock.set()
    assert worker.report.retried + worker.report.dead == 3


APP = """
import time
from datetime import timedelta
from pgq_sql import {0}
from pgq_sql.tasks import Tasks

tasks = Tasks({0}())

@tasks.task(queue="q", timeout=timedelta(seconds=0.1))
def hang() -> None:
    time.sleep(600)
"""


@pytest.mark.parametrize("kind", ["Client", "AsyncClient"])
def test_the_command_exits_when_hung_threads_have_every_slot(client, tmp_path, kind):
    (tmp_path / "app.py").write_text(APP.format(kind))
    client.enqueue("q", {}, headers={"task": "hang"})
    command = [sys.executable, "-m", "pgq_sql", "worker", "app:tasks", "-c1", "--max-abandoned=0"]
    ended = subprocess.run(
        command, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False
    )
    assert ended.returncode == 1, ended.stderr
    assert "occupy every slot" in ended.stderr.splitlines()[-1], ended.stderr
