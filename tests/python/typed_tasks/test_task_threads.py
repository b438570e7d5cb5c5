"""Which job the threads of a task see."""

import asyncio
import os
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import ContextVar, copy_context
from multiprocessing.pool import ThreadPool

import pytest
from asgiref.sync import sync_to_async

from pgq_sql import InvalidState
from pgq_sql.tasks import Tasks, current_job
from support.worker.resources import WAIT_TIMEOUT

INHERITS = getattr(sys.flags, "thread_inherit_context", False)


def job_id():
    with suppress(InvalidState):
        return current_job().job_id
    return None


def in_new_thread(function):
    found = []
    thread = threading.Thread(target=lambda: found.append(function()))
    thread.start()
    thread.join()
    return found[0]


def if_inherited(value):
    return value if INHERITS else None


def run_twice(client, function, concurrency):
    tasks = Tasks(client)
    task = tasks.task(name="task", queue="q", max_attempts=1)(function)
    ids = [task.enqueue().job_id for _ in range(2)]
    assert tasks.worker(concurrency=concurrency).run(until_idle=True).acked == 2
    return ids


@pytest.mark.skipif(sys.version_info < (3, 14) or INHERITS, reason="needs the option to be off")
def test_with_inheritance():
    command = [sys.executable, "-X", "thread_inherit_context=1", "-m", "pytest", "-q", __file__]
    env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("concurrency", [1, 2])
def test_pools_and_threads_of_a_synchronous_task(client, concurrency):
    barrier, setting = threading.Barrier(concurrency, timeout=WAIT_TIMEOUT), ContextVar("setting")

    def work():
        own = job_id()
        barrier.wait()
        with ThreadPoolExecutor(1) as private:
            found = private.submit(job_id).result()
        assert [found, in_new_thread(job_id)] == [if_inherited(own)] * 2
        assert shared.submit(copy_context().run, job_id).result() == own
        assert shared.submit(setting.get).result() == "initialized"
        barrier.wait()

    with ThreadPoolExecutor(1, initializer=setting.set, initargs=["initialized"]) as shared:
        run_twice(client, work, concurrency)
        assert shared.submit(job_id).result() is None


def test_the_threads_of_an_async_task(client):
    barrier = asyncio.Barrier(2)

    async def work():
        own, loop = job_id(), asyncio.get_running_loop()
        await barrier.wait()
        assert await loop.run_in_executor(shared, copy_context().run, job_id) == own
        assert await asyncio.to_thread(job_id) == await sync_to_async(job_id)() == own
        await barrier.wait()

    with ThreadPoolExecutor(1) as shared:
        run_twice(client, work, 2)


def test_another_pool_has_no_job_after_its_creator_has_ended(client):
    pools, seen = [], []

    def work():
        if not pools:
            pools.append(ThreadPool(1))
        seen.append(pools[0].apply(job_id))

    first, _ = run_twice(client, work, 1)
    pools[0].close()
    pools[0].join()
    assert seen == [if_inherited(first), None]


@pytest.mark.skipif(INHERITS, reason="a copied context then looks like an inherited one")
def test_a_call_that_outlasts_its_task_keeps_the_job(client):
    ended, futures = threading.Event(), []

    def later():
        assert ended.wait(WAIT_TIMEOUT)
        return job_id()

    with ThreadPoolExecutor(1) as pool:
        ids = run_twice(client, lambda: futures.append(pool.submit(copy_context().run, later)), 1)
        ended.set()
    assert [future.result() for future in futures] == ids
