"""What middleware and hooks see of a Celery task's run, and what they can commit."""

import asyncio
import threading
from contextvars import ContextVar

import pytest

from pgq_sql import AsyncClient, PayloadTooLarge
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain
from support.worker.workers import WAIT_TIMEOUT


@pytest.fixture(autouse=True)
def own_app(monkeypatch):
    monkeypatch.setattr("pgq_sql.celery._current._tasks", None)
    monkeypatch.setattr("pgq_sql.celery._current._shared", {})


def test_only_a_success_commits_the_transaction_of_a_middleware(client, conn):
    connection = ContextVar("connection")

    def in_transaction(handler):
        def run(job):
            with job.transaction() as own:
                connection.set(own)
                return handler(job)

        return run

    tasks = Tasks(client, middleware=[in_transaction])

    @App(tasks).task(bind=True, queue="q")
    def store(self, page, fails):
        connection.get().execute("insert into pages values (%s, %s)", [page, self.request.retries])
        if self.request.retries < 2:
            raise self.retry(args=[page + 1, fails], countdown=0)
        if fails:
            raise KeyError(page)

    conn.execute("create table pages (page integer, retries integer)")
    stored, failed = store.delay(10, False), store.delay(20, True)
    tasks.worker().run(until_idle=True)

    assert (stored.state, repr(failed.result)) == ("SUCCESS", "KeyError(22)")
    assert conn.execute("table pages").fetchall() == [(12, 2)]


def test_a_retry_with_oversized_arguments_is_a_failure(client):
    raised = []

    def recording(handler):
        def run(job):
            try:
                return handler(job)
            except Exception as error:
                raised.append(type(error))
                raise

        return run

    tasks = Tasks(client, middleware=[recording])

    @App(tasks).task(bind=True, queue="q")
    def collect(self, text):
        raise self.retry(args=["x" * 100_000], countdown=0)

    client.alter_queue("q", max_payload=2000)
    handle = collect.delay("")
    report = tasks.worker().run(until_idle=True)

    assert (raised, report.dead, handle.state) == ([PayloadTooLarge], 1, "FAILURE")


def test_jobs_that_end_together_in_one_loop_keep_their_own_retries(client, database):
    barrier, seen = asyncio.Barrier(3), set()

    def overlapping(handler):
        async def run(job):
            try:
                return await handler(job)
            finally:
                if job.job_id not in seen:
                    seen.add(job.job_id)
                    await asyncio.wait_for(barrier.wait(), WAIT_TIMEOUT)

        return run

    tasks = Tasks(client, middleware=[overlapping])

    @App(tasks).task(bind=True, queue="q")
    def count(self, number):
        if self.request.retries < 2:
            raise self.retry(args=[number + 10], countdown=0)
        return number

    async def work():
        async with AsyncClient(database) as own:
            with tasks.bind(client, own):
                await tasks.async_worker(concurrency=barrier.parties).run(until_idle=True)

    handles = [count.delay(number) for number in range(barrier.parties)]
    asyncio.run(work())

    assert [handle.result for handle in handles] == [20, 21, 22]


def test_after_return_runs_if_the_task_is_revoked_before_its_time_limit(client):
    tasks, cleaned_up = Tasks(client), threading.Event()

    @App(tasks).task(queue="q", time_limit=600, after_return=lambda *_: cleaned_up.set())
    def convert():
        handle.revoke(terminate=True)
        current_job().lost.wait(WAIT_TIMEOUT)

    handle = convert.delay()
    tasks.worker().run(until_idle=True)

    assert cleaned_up.wait(WAIT_TIMEOUT)
    assert handle.state == "REVOKED"


def test_a_retry_that_on_retry_raises_makes_the_job_dead(client):
    tasks, runs = Tasks(client), []

    @App(tasks).task(bind=True, queue="q", on_retry=lambda self, *_: self.retry(countdown=0))
    def charge(self):
        runs.append(self.request.retries)
        raise self.retry(countdown=0)

    handle = charge.delay()

    assert drain(client, tasks, with_scheduled=True).dead == 1
    assert (runs, handle.state) == ([0], "FAILURE")
