"""Handlers for the chaos scenario. `pgq worker` runs THREADS, TASKS or CHILDREN.

Run as a program, this module is a minimal worker such as one written in another language. It sends
no heartbeats, so after being suspended it acks jobs whose leases have expired.
"""

import asyncio
import os
import signal
import threading
import time
from contextlib import suppress
from datetime import timedelta

import psycopg

from harness.load.attempts import WORKER, recorded
from pgq_sql import Client, DeadLetter, Retry, Snooze
from pgq_sql.tasks import Tasks, current_job

NAME = os.environ[WORKER]
TIMEOUT = timedelta(minutes=5)
INSERT_EFFECT = "insert into ledger.effect (job_id, transactional, worker) values (%s, %s, %s)"


def commit_effect(job):
    """Records the job's effect independently of its ack."""
    with psycopg.connect(os.environ["PGQ_DSN"], autocommit=True) as conn:
        conn.execute(INSERT_EFFECT, [job.job_id, False, NAME])


def raise_as_requested(job):
    match job.payload["action"]:
        case "fail" if job.attempt == 1:
            raise ValueError("the first attempt fails")
        case "retry" if job.attempt == 1:
            raise Retry(timedelta(milliseconds=300))
        case "snooze" if job.token == 1:  # a snooze does not count as an attempt
            raise Snooze(timedelta(milliseconds=300))
        case "dead_letter":
            raise DeadLetter("requested by the payload")


def transactional(job):
    raise_as_requested(job)
    with job.transaction() as conn:
        conn.execute(INSERT_EFFECT, [job.job_id, True, NAME])
        time.sleep(job.payload["seconds"])


def plain(job):
    raise_as_requested(job)
    commit_effect(job)
    time.sleep(job.payload["seconds"])


async def async_transactional(job):
    raise_as_requested(job)
    async with job.transaction() as conn:
        await conn.execute(INSERT_EFFECT, [job.job_id, True, NAME])
        await asyncio.sleep(job.payload["seconds"])


async def async_plain(job):
    raise_as_requested(job)
    await asyncio.to_thread(commit_effect, job)
    await asyncio.sleep(job.payload["seconds"])


THREADS = {"transactional": recorded(transactional), "plain": recorded(plain)}
TASKS = {"transactional": recorded(async_transactional), "plain": recorded(async_plain)}
CHILDREN = Tasks(Client(), application="chaos", middleware=[recorded])


@CHILDREN.task(name="transactional", queue="transactional", timeout=TIMEOUT)
def transactional_task(action: str, seconds: float) -> None:
    transactional(current_job())


@CHILDREN.task(name="plain", queue="plain", timeout=TIMEOUT)
def plain_task(action: str, seconds: float) -> None:
    plain(current_job())


def run_minimal_worker():
    """Claims and acks jobs until SIGTERM, retrying each call while the server is unreachable."""
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())

    def with_retries(function, *arguments):
        while not stopping.is_set():
            with suppress(psycopg.OperationalError):
                return function(*arguments)
            stopping.wait(0.1)
        return ()

    with Client(os.environ["PGQ_DSN"]) as client:
        while not stopping.is_set():
            jobs = with_retries(client.claim, "minimal", NAME, 3)
            for job in jobs:
                with_retries(commit_effect, job)
                time.sleep(job.payload["seconds"])
                with_retries(client.ack, job.job_id, job.token)
            if not jobs:
                stopping.wait(0.1)


if __name__ == "__main__":
    run_minimal_worker()
