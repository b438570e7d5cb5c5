"""`drain_on_wait`, and waits in the handlers of a drain."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest

from pgq_sql import AsyncClient, Client, JobFailed, Retry, WaitTimeout
from pgq_sql.tasks import Tasks
from pgq_sql.testing import Stalled, _calls, async_drain_on_wait, drain, drain_on_wait

HOUR = timedelta(hours=1)

tasks = Tasks(Client("host=/nonexistent"))


@tasks.task(queue="q")
def double(n: int) -> int:
    return 2 * n


@tasks.task(queue="q")
async def async_double(n: int) -> int:
    return await (await double.async_enqueue(n)).async_result()


@tasks.task(queue="q")
async def blocking(n: int) -> int:
    return async_double.enqueue(n).result()


@pytest.fixture
def client(client, monkeypatch):
    monkeypatch.setattr(_calls, "STALL_AFTER", 0)
    client.alter_queue("q", max_attempts=1, keep_done=HOUR)
    return client


def ask(client, payload, timeout=None, **options):
    return client.wait(client.enqueue("q", payload, **options).job_id, timeout)


def test_jobs_run_only_until_the_awaited_one_has_ended(client):
    with drain_on_wait(client, {"q": lambda job: 1 / job.payload}) as runs:
        first, second = (client.enqueue("q", n).job_id for n in (2, 0))
        assert client.wait(first, 0) == 0.5
        assert len(runs) == 1
        with pytest.raises(JobFailed, match="ZeroDivisionError"):
            client.wait(second)
        with ThreadPoolExecutor(1) as other_thread:
            assert other_thread.submit(ask, client, 4).result() == 0.25
    assert [run.outcome for run in runs] == ["acked", "dead", "acked"]
    with pytest.raises(WaitTimeout):
        ask(client, 1, timeout=0)


def test_timeout_names_with_scheduled(client):
    with drain_on_wait(client, {"q": print}), pytest.raises(WaitTimeout) as raised:
        ask(client, 1, timeout=0, delay=HOUR)
    assert "with_scheduled=True" in raised.value.hint


def test_reraise(client):
    with (
        drain_on_wait(client, {"q": lambda _: 1 / 0}, reraise=True),
        pytest.raises(ZeroDivisionError),
    ):
        ask(client, 1)


def test_tasks(client):
    async def from_coroutine():
        return await (await async_double.async_enqueue(3)).async_result()

    with drain_on_wait(client, tasks, reraise=True):
        assert double.enqueue(1).result() == 2
        assert async_double.enqueue(2).result() == 4
        assert asyncio.run(from_coroutine()) == 6


def test_async(client, database, monkeypatch):
    async def scenario():
        async with AsyncClient(database) as own, async_drain_on_wait(own, tasks, reraise=True):
            jobs = [await async_double.async_enqueue(n) for n in range(3)]
            assert await asyncio.gather(*(job.async_result() for job in jobs)) == [0, 2, 4]
            assert await asyncio.to_thread(double.enqueue(5).result) == 10
            monkeypatch.setattr(_calls, "STALL_AFTER", 0)
            with pytest.raises(Stalled, match="blocks the handlers' event loop"):
                double.enqueue(1).result()

    monkeypatch.setattr(_calls, "STALL_AFTER", 60)
    asyncio.run(scenario())


def test_a_task_that_blocks_the_shared_loop(client):
    with drain_on_wait(client, tasks), pytest.raises(JobFailed, match="await async_result"):
        blocking.enqueue(1).result()


def test_a_retry_needs_with_scheduled(client):
    def handle(job):
        if job.attempt == 1:
            raise Retry(HOUR)
        return job.attempt

    with drain_on_wait(client, {"q": handle}, with_scheduled=True):
        assert ask(client, {}, max_attempts=2) == 2
    with drain_on_wait(client, {"q": handle}):
        with pytest.raises(Stalled, match="scheduled in queue q; pass with_scheduled"):
            ask(client, {}, max_attempts=2)
        with pytest.raises(WaitTimeout):
            ask(client, {}, timeout=0, max_attempts=2)


def test_a_stalled_handler_fails_the_drain(client):
    client.enqueue("q", {})
    with pytest.raises(Stalled, match="its own handler is waiting"):
        drain(client, {"q": lambda job: client.wait(job.job_id)})


def test_nested_runs_count_towards_the_limit(client):
    client.enqueue("q", {})
    with pytest.raises(Stalled, match="ready in queue q; check the drain's handlers and limit"):
        drain(client, {"q": lambda _: ask(client, {})}, limit=1)


def test_deep_nesting(client):
    """Each of these jobs starts while the one before it waits."""
    client.enqueue_many("q", [1] * 100)
    handlers = {"q": lambda job: job.payload and ask(client, 0)}
    assert drain(client, handlers, reraise=True).acked == 200
