"""A worker that is killed during its shutdown counts towards its job's `max_crashes`."""

import subprocess
import time
from datetime import timedelta
from pathlib import Path

from pgq_sql import Client

APP = """
import pathlib, threading

def block(job):
    pathlib.Path("started").touch()
    threading.Event().wait()

handlers = {"q": block}
"""


def wait_until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def claim_and_abandon():
    return client.claim("q", "consumer", visibility_timeout=timedelta(milliseconds=100))


def wait_for_renewal():
    before = client.get_job(job_id).lease_until
    wait_until(lambda: client.get_job(job_id).lease_until != before)


Path("app.py").write_text(APP)
with Client() as client:
    lease = timedelta(seconds=3)
    client.create_queue("q", max_attempts=20, max_crashes=4, visibility_timeout=lease)
    job_id = client.enqueue("q").job_id
    for _ in range(3):
        wait_until(claim_and_abandon)

    with subprocess.Popen(["pgq", "worker", "app:handlers"]) as worker:
        try:
            wait_until(Path("started").exists)
            worker.terminate()
            wait_for_renewal()  # gives the worker time to begin its shutdown
        finally:
            worker.kill()

    wait_until(lambda: claim_and_abandon() or client.get_job(job_id).state == "dead")
    job = client.get_job(job_id)
    assert (job.state, job.attempt) == ("dead", 4), job
