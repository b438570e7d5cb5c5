"""Handlers for the chaos scenario: `pgq worker harness.load.chaos_handlers:THREADS`, or TASKS.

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

from pgq_sql import Client, DeadLetter, Retry, Snooze

INSERT_EFFECT = "insert into ledger.effect (job_id, transactional, pid) values (%s, %s, %s)"


def commit_effect(job):
    """Records the job's effect independently of its ack."""
    with psycopg.connect(os.environ["CHAOS_DSN"], autocommit=True) as conn:
        conn.execute(INSERT_EFFECT, [job.job_id, False, os.getpid()])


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
        conn.execute(INSERT_EFFECT, [job.job_id, True, os.getpid()])
        time.sleep(job.payload["seconds"])


def plain(job):
    raise_as_requested(job)
    commit_effect(job)
    time.sleep(job.payload["seconds"])


async def async_transactional(job):
    raise_as_requested(job)
    async with job.transaction() as conn:
        await conn.execute(INSERT_EFFECT, [job.job_id, True, os.getpid()])
        await asyncio.sleep(job.payload["seconds"])


async def async_plain(job):
    raise_as_requested(job)
    await asyncio.to_thread(commit_effect, job)
    await asyncio.sleep(job.payload["seconds"])


THREADS = {"transactional": transactional, "plain": plain}
TASKS = {"transactional": async_transactional, "plain": async_plain}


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

    with Client(os.environ["CHAOS_DSN"]) as client:
        while not stopping.is_set():
            jobs = with_retries(client.claim, "minimal", os.environ["CHAOS_WORKER"], 3)
            for job in jobs:
                with_retries(commit_effect, job)
                time.sleep(job.payload["seconds"])
                with_retries(client.ack, job.job_id, job.token)
            if not jobs:
                stopping.wait(0.1)


if __name__ == "__main__":
    run_minimal_worker()
