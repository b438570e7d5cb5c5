"""The handlers of `pgq demo --web`. Tracebacks would omit their frames inside the package."""

import random
import time

from pgq_sql import Client, RunningJob

_random = random.SystemRandom()


def send_mail(job: RunningJob) -> object:
    """Simulate a fast job that rarely fails."""
    time.sleep(_random.uniform(0.02, 0.2))
    if _random.random() < 0.02:
        raise ConnectionResetError("smtp.example.com closed the connection")
    return {"message_id": f"<{job.job_id}@example.com>"}


def call_webhook(first_payload: object, job: RunningJob) -> object:
    """Simulate a job that fails at random, so that a redriven job usually succeeds."""
    time.sleep(_random.uniform(0.05, 0.4))
    # The first call always fails, so that the dashboard has a traceback from the start.
    is_first_call = job.payload == first_payload and job.attempt == 1
    if is_first_call or _random.random() < 0.2:
        raise ConnectionError("hooks.example.com returned 502 Bad Gateway")
    if _random.random() < 0.15:
        raise TimeoutError("hooks.example.com did not respond")
    return {"status": 200, "attempt": job.attempt}


def render(client: Client, job: RunningJob) -> object:
    """Simulate a slow job that reports its progress and sometimes fails."""
    for percent in range(0, 100, 20):
        client.heartbeat(job.job_id, job.token, progress={"percent": percent})
        time.sleep(_random.uniform(0.2, 0.6))
    if _random.random() < 0.1:
        raise TimeoutError("the upload to files.example.com timed out")
    return {"bytes": _random.randrange(20_000, 900_000)}
