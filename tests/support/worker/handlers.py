"""Lets a test write one coroutine that serves as a handler in every mode, and observe it.

The functions call the synchronous or the asynchronous methods, depending on the job's class. A
handler may run in another process, so it communicates with its test through the table `notes`.
"""

import asyncio
import inspect
import os
from contextlib import asynccontextmanager
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import AsyncRunningJob, Report
from support.postgres.servers import wait_until
from support.worker.modes import RUNNERS, Mode

WAIT_TIMEOUT = 30.0
SECOND = timedelta(seconds=1)
HOUR = timedelta(hours=1)
NOTE = "insert into notes (job_id, text) values (%s, %s)"


def in_runners(*runners):
    """Run a test with a plain handler in these runners, and check that it leaves no thread."""
    modes = pytest.mark.parametrize("mode", [Mode(one, False) for one in runners], ids=str)
    return lambda test: modes(pytest.mark.usefixtures("no_thread_left")(test))


every_runner = in_runners(*RUNNERS)
every_worker = in_runners("threads", "loop", "processes", "loop in processes")
every_drain = in_runners("drain", "async drain")
without_children = in_runners("threads", "loop", "drain", "async drain")


def outcomes(report):
    """Return the counts of a worker or a drain that are not zero. A wait counts as released."""
    counts = {
        one: getattr(report, one)
        for one in ("acked", "retried", "dead", "released", "cancelled", "lost")
    }
    if isinstance(report, Report):
        assert (report.claimed, report.left) == (sum(counts.values()), 0), report
    else:
        counts["released"] += report.waiting
    return {name: count for name, count in counts.items() if count}


def connect():
    """Open an autocommit connection to the test's database."""
    return psycopg.connect(os.environ["PGQ_DSN"], autocommit=True)


def note(job_id, text):
    """Record a text for a job, outside any transaction."""
    with connect() as conn:
        conn.execute(NOTE, [job_id, text])


def notes(conn, job_id):
    """Return a job's committed notes in order."""
    rows = conn.execute("select text from notes where job_id = %s order by id", [job_id])
    return [text for (text,) in rows]


def wait_for_note(conn, job_id, text):
    """Wait in a test until the job has the note."""
    wait_until(lambda: text in notes(conn, job_id), WAIT_TIMEOUT, message=f"the note {text!r}")


async def until(predicate):
    """Wait in a handler until the predicate is true, without blocking the event loop."""
    async with asyncio.timeout(2 * WAIT_TIMEOUT):
        while not predicate():
            await asyncio.sleep(0.03)


async def until_noted(job, text):
    """Wait in a handler until its job has the note."""
    with connect() as conn:
        await until(lambda: text in notes(conn, job.job_id))


async def resolved(value):
    """Return the result of a method that is a coroutine only in some modes."""
    return await value if inspect.isawaitable(value) else value


async def write(conn, job, text="written"):
    """Record a note in the transaction of `conn`."""
    await resolved(conn.execute(NOTE, [job.job_id, text]))


@asynccontextmanager
async def transaction(work):
    """Enter the `transaction()` of a job or batch."""
    manager = work.transaction()
    if hasattr(manager, "__aenter__"):
        async with manager as conn:
            yield conn
    else:
        with manager as conn:
            yield conn


@asynccontextmanager
async def own_transaction(job):
    """Open a transaction that belongs to the application, for `job.ack(conn=...)`."""
    if isinstance(job, AsyncRunningJob):
        async with await psycopg.AsyncConnection.connect(os.environ["PGQ_DSN"]) as conn:
            yield conn
    else:
        with psycopg.connect(os.environ["PGQ_DSN"]) as conn:
            yield conn


async def hang(job):
    """Run until the worker stops the handler, and note how it did so. See `assert_stopped`."""
    note(job.job_id, "started")
    if not isinstance(job, AsyncRunningJob):
        if job.lost.wait(WAIT_TIMEOUT):
            note(job.job_id, "lost")
        return
    try:
        await asyncio.sleep(WAIT_TIMEOUT)
    except asyncio.CancelledError:
        note(job.job_id, "cancelled" if job.lost else "cancelled, not lost")
        raise


def assert_stopped(mode, conn, job_id, after=()):
    """Check the notes of a job that ran `hang` once. A child may be killed before its last note."""
    expected = [*after, "started", "cancelled" if mode.is_async else "lost"]
    if mode.in_child:
        assert notes(conn, job_id) in (expected, expected[:-1])
    else:
        wait_until(lambda: len(notes(conn, job_id)) >= len(expected), WAIT_TIMEOUT)
        assert notes(conn, job_id) == expected
