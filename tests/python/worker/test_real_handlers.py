"""`pgq worker` with handlers that start a process pool or kill the worker."""

import json
import subprocess
import sys
from datetime import timedelta

import pytest

from support.postgres.servers import wait_until
from support.worker.workers import PROGRAM_TIMEOUT

HANDLERS = """
import asyncio, multiprocessing, os, signal, time

def handle(job):
    if job.payload == "pool":
        # Leaving the block sends SIGTERM to the pool's processes.
        with multiprocessing.get_context("fork").Pool(2) as pool:
            return pool.map(abs, [-1, -2])
    time.sleep(0.05)
    if job.payload == "kill":
        os.kill(os.getpid(), signal.SIGKILL)
    time.sleep(0.2)

async def handle_async(job):
    return await asyncio.to_thread(handle, job)

threads, coroutines = {"q": handle}, {"q": handle_async}
"""


@pytest.fixture(params=["threads", "coroutines"])
def run_worker(request, database, tmp_path):
    """Runs a worker with default settings until it is idle or killed."""
    (tmp_path / "handlers.py").write_text(HANDLERS)
    command = [sys.executable, "-m", "pgq_sql", "worker", f"handlers:{request.param}"]
    command += ["--dsn", database, "--until-idle", "--json"]
    return lambda: subprocess.run(
        command, cwd=tmp_path, capture_output=True, text=True, timeout=PROGRAM_TIMEOUT, check=False
    )


def test_a_process_pool_neither_blocks_nor_stops_the_worker(client, run_worker):
    client.alter_queue("q", keep_done=timedelta(days=1))
    ids = [client.enqueue("q", "pool", group_key="in turn").job_id for _ in range(3)]
    done = run_worker()
    assert (done.returncode, json.loads(done.stdout)["acked"]) == (0, 3), done.stderr
    assert [client.get_job(job_id).result for job_id in ids] == 3 * [[1, 2]]


@pytest.mark.lab
def test_only_the_job_that_kills_the_worker_dies(client, conn, run_worker):
    client.alter_queue("q", visibility_timeout=timedelta(seconds=2))
    client.enqueue_many("q", ["kill", *range(20)])

    def drained():
        run_worker()
        return not conn.execute("select from pgq_sql.jobs").rowcount

    wait_until(drained, 180)
    assert conn.execute("select payload from pgq_sql.dead_jobs").fetchall() == [("kill",)]
