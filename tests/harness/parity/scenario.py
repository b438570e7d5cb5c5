"""Declares scenarios, and lets one coroutine function serve as a sync and as an async handler."""

import asyncio
import inspect
import json
import os
import time
from collections.abc import Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from datetime import timedelta
from functools import partial
from pathlib import Path

import psycopg

from pgq_sql import AsyncRunningJob, Client

MOMENT = timedelta(milliseconds=50)
HOUR = timedelta(hours=1)
TIMEOUT = timedelta(seconds=3)
TIMED_OUT = "pgq_sql.errors.HandlerTimeout: *"
PATIENCE = 60
"""Seconds for which a scenario waits for something that the worker should do at once."""

SCENARIOS = {}
client = Client()


@dataclass(frozen=True)
class Scenario:
    """A handler and its expected results. An expected string may contain `*` and `{level}`."""

    name: str
    function: Callable
    batch: int = 0
    """The number of jobs, if the function is a batch handler."""
    options: dict = field(default_factory=dict)
    """The options of the enqueue."""
    timed: bool = False
    """Whether the handler has the timeout `TIMEOUT`."""
    hangs: bool = False
    """Whether the worker must stop the handler in `hang`."""
    stops_worker: bool = False
    in_lab: bool = False
    """Whether CI omits the scenario."""

    jobs: tuple = ("done 1",)
    """The state and the attempt of each job."""
    results: tuple = ()
    progress: tuple = ()
    errors: tuple = ()
    steps: tuple = ()
    rows: tuple = ()
    notes: tuple = ()
    log: tuple = ()
    counts: str = "acked"
    """The field of the worker's report that each claim increases."""
    in_tasks: dict = field(default_factory=dict)
    """The expected results that are different for a typed task."""

    @property
    def queue(self):
        return self.name if self.batch else "timed" if self.timed else "plain"


def scenario(*arguments, **fields):
    """Register a function, which receives the arguments and then its job or batch."""

    def register(function):
        name = "_".join([function.__name__, *arguments]).replace(" ", "_")
        assert name not in SCENARIOS
        SCENARIOS[name] = Scenario(name, partial(function, *arguments), **fields)
        return function

    return register


def retried(error):
    """Return the expected results of a job that succeeds in its second attempt."""
    log = [f"WARNING will be retried: {error}"]
    return {"jobs": ["done 2"], "errors": [error], "log": log, "counts": "retried acked"}


def dead(error):
    """Return the expected results of a job that is dead after its first attempt."""
    log = [f"ERROR dead-lettered: {error}"]
    return {"jobs": ["dead 1"], "errors": [error], "log": log, "counts": "dead"}


def record(aspect, case, value):
    """Record an event without buffering, so that a kill cannot lose it."""
    with Path("events").open("a") as file:
        file.write(json.dumps([aspect, case, value]) + "\n")


def note(job, value):
    record("notes", job.payload["case"], value)


def blocking(function, *arguments):
    """Call a coroutine function without an event loop. With a sync job, it never suspends."""
    try:
        function(*arguments).send(None)
    except StopIteration as returned:
        return returned.value
    raise AssertionError(f"{function} needs an event loop")


def for_step(job, function):
    """Return a coroutine function in the form that the job's steps accept."""
    return function if isinstance(job, AsyncRunningJob) else partial(blocking, function)


async def resolved(value):
    return await value if inspect.isawaitable(value) else value


@asynccontextmanager
async def entered(manager):
    """Enter a sync or an async context manager."""
    if hasattr(manager, "__enter__"):
        with manager as value:
            yield value
    else:
        async with manager as value:
            yield value


@asynccontextmanager
async def own_transaction(job, level="read committed"):
    """Open a transaction on a connection of the application."""
    kind = psycopg.AsyncConnection if isinstance(job, AsyncRunningJob) else psycopg.Connection
    async with entered(await resolved(kind.connect(os.environ["PGQ_DSN"]))) as conn:
        await execute(conn, f"set transaction isolation level {level}")
        yield conn


async def execute(conn, statement, *values):
    """Run a statement, and return its first value if it has one."""
    cursor = await resolved(conn.execute(statement, values or None))
    return (await resolved(cursor.fetchone()))[0] if cursor.description else None


async def write(job, conn):
    """Write a row that records the isolation level of its transaction."""
    await execute(conn, "insert into written (job_id) values (%s)", job.job_id)


def enqueue_part(job, part, **options):
    """Add a job that calls the same scenario with another `part` in its payload."""
    client.enqueue(job.queue, job.payload | {"part": part}, headers=job.headers, **options)


async def pause(job, seconds):
    await resolved((asyncio.sleep if isinstance(job, AsyncRunningJob) else time.sleep)(seconds))


async def hang(job):
    """Run until the worker stops the handler, and record how it has done so."""
    stopped = partial(record, "stop", job.payload["case"])
    if isinstance(job, AsyncRunningJob):
        try:
            await asyncio.sleep(PATIENCE)
        except asyncio.CancelledError:
            stopped("cancelled")
            raise
    else:
        try:
            job.lost.wait(PATIENCE)
        finally:  # a child also raises an exception here
            if job.lost:
                stopped("lost")
    raise RuntimeError("the worker should ignore this error")
