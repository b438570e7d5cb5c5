"""Runs an upgrade or a downgrade while producers, workers and readers are running."""

from __future__ import annotations

import os
import random
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Literal, LiteralString, NamedTuple

import psycopg

from bench.harness.baseline import COMMITS, extract_old_package
from bench.harness.scenario import Round
from bench.harness.server import ROOT, Connection, Server

# One session repeats each statement. Producers return the ids of their jobs.
PRODUCERS: dict[str, LiteralString] = {
    "enqueue": "select job_id from enqueue('q')",
    "enqueue, group": "select job_id from enqueue('q', group_key => mod(%(id)s, 20)::text)",
    "enqueue, depends_on": "select a.job_id, b.job_id"
    " from enqueue('q') a, enqueue('q', depends_on => array[a.job_id]) b",
}
CALLS: dict[str, LiteralString] = {
    **PRODUCERS,
    "claim and ack": "select ack(job_id, token) from claim('q', 'sql')",
    "get_job": "select * from get_job(%(id)s::bigint)",
    "list_jobs": "select * from list_jobs('q', after => %(id)s::bigint, n => 20)",
}
PAUSE = 0.02
"""Seconds between two calls of a session."""

PREVIOUS = max(COMMITS)

WORKERS = ["first", "second"]
WORKER = """
import logging, sys, time
import pgq_sql
dsn, name, folder = sys.argv[1:]
assert pgq_sql.__file__.startswith(folder), pgq_sql.__file__
logging.basicConfig(level=logging.WARNING, format=name + " worker: %(message)s")
with pgq_sql.Client(dsn) as client:
    handlers = {"q": lambda job: time.sleep(0.02)}
    pgq_sql.Worker(client, handlers, worker=name, prefetch=8).run(signals=True)
"""


CALL_COUNT, FAULTS, DURATION, BEFORE, DURING = "calls", "faults", "duration", "before", "during"
"""The figures of a run. The duration is in seconds, and the longest calls in milliseconds."""


@dataclass(frozen=True)
class Plan:
    """A migration between the previous release and the newest one."""

    downgrade: bool = False
    tool: Literal["migrate", "alembic", "script"] = "migrate"
    jobs: int = 1_000_000
    history: int = 100_000
    seconds: float = 5
    """The duration of the load before the migration, and again after it."""


class Call(NamedTuple):
    """One timed statement."""

    seconds: float
    start: float
    name: str


@dataclass
class Load:
    """The sessions' shared state and results."""

    highest_id: int
    stop: threading.Event = field(default_factory=threading.Event)
    calls: list[Call] = field(default_factory=list[Call])
    errors: list[str] = field(default_factory=list[str])
    enqueued: list[object] = field(default_factory=list[object])

    def repeat(self, conn: Connection, name: str) -> None:
        """Run one prepared statement until `stop` is set."""
        while not self.stop.wait(PAUSE):
            values = {"id": random.randint(0, self.highest_id)}
            start = time.monotonic()
            try:
                rows = conn.execute(CALLS[name], values, prepare=True).fetchall()
                if name in PRODUCERS:
                    self.enqueued.extend(rows[0])
            except psycopg.Error as error:
                self.errors.append(f"{name}: {error.diag.message_primary or error}")
            self.calls.append(Call(time.monotonic() - start, start, name))

    def longest(self, start: float, end: float) -> tuple[Call, Call]:
        """Return the longest call before the interval and the longest that overlaps it."""
        return (
            max(c for c in self.calls if c.start + c.seconds < start),
            max(c for c in self.calls if c.start + c.seconds >= start and c.start <= end),
        )


def value(conn: Connection, query: LiteralString, *values: object) -> Any:
    """Return the first column of the first row."""
    return conn.execute(query, values).fetchall()[0][0]


def wait_for_zero(conn: Connection, query: LiteralString, *values: object) -> int:
    """Repeat a query until it returns 0 or a minute has passed, and return its last result."""
    deadline = time.monotonic() + 60
    while (count := int(value(conn, query, *values))) and time.monotonic() < deadline:
        time.sleep(0.2)
    return count


def idle_workers(conn: Connection, names: list[str]) -> int:
    """Return how many of the workers do not finish a job within a minute."""
    query = """select count(*) from (
        select unnest(%s::text[]) except select worker from done_jobs where done_at > %s) idle"""
    return wait_for_zero(conn, query, names, value(conn, "select now()"))


def migrate(server: Server, release: str, *options: str) -> None:
    """Run `pgq migrate` of the current package."""
    command = [sys.executable, "-m", "pgq_sql", "migrate", "--dsn", server.dsn, "--to", release]
    subprocess.run([*command, *options], check=True, stdout=subprocess.DEVNULL)


def run_alembic(server: Server, direction: str, release: str) -> None:
    """Run `alembic upgrade` or `alembic downgrade` in the repository's Alembic project."""
    command = [sys.executable, "-m", "alembic", direction, release]
    subprocess.run(command, check=True, cwd=ROOT, env=os.environ | {"PGQ_DSN": server.dsn})


def run_script(server: Server, start: str, end: str) -> None:
    """Run the script for migration tools through a driver, in a transaction."""
    command = [sys.executable, "-m", "pgq_sql", "sql", "--no-transaction"]
    script = subprocess.check_output([*command, "--from", start, "--to", end])
    with server.connect() as conn, conn.transaction():
        conn.execute(script)


@contextmanager
def filled_database(server: Server, release: str, jobs: int, history: int) -> Generator[Connection]:
    """Create a database at a release whose jobs have the ids 1 to `history + jobs`."""
    # The low priority lets workers finish the producers' jobs without emptying the backlog.
    fill = """select count(*) from enqueue_many(
        'q', array_fill('{}'::jsonb, array[%(n)s::int]), array_fill(-1, array[%(n)s::int]))"""
    finish = "select ack_many(array_agg(job_id), array_agg(token)) from claim('q', 'setup', 1000)"
    with psycopg.connect(server.uri, autocommit=True) as admin:
        admin.execute(f"create database {server.name}".encode())
        try:
            migrate(server, release)
            admin.execute(f"alter database {server.name} set search_path = pgq_sql".encode())
            with server.connect() as conn:
                conn.execute("select create_queue('q', keep_done => '7 days')")
                for left in range(history, 0, -1000):
                    conn.execute(fill, {"n": min(left, 1000)})
                    conn.execute(finish)
                for left in range(jobs, 0, -1000):
                    conn.execute(fill, {"n": min(left, 1000)})
                conn.execute("vacuum analyze")
                conn.execute("checkpoint")
                yield conn
        finally:
            admin.execute(f"drop database {server.name} with (force)".encode())


def _measure(server: Server, package: Path, plan: Plan) -> Round:
    """Run one migration, print its details and return its figures."""
    jobs, history, seconds = plan.jobs, plan.history, plan.seconds
    first, last = ("head", PREVIOUS) if plan.downgrade else (PREVIOUS, "head")
    load = Load(jobs + history)
    with ExitStack() as stack:
        conn = stack.enter_context(filled_database(server, first, jobs, history))
        log = stack.enter_context(tempfile.TemporaryFile("a+"))
        workers: list[subprocess.Popen[bytes]] = []
        for name in WORKERS:
            command = [sys.executable, "-c", WORKER, server.dsn, name, str(package)]
            workers.append(stack.enter_context(subprocess.Popen(command, cwd=package, stderr=log)))
            stack.callback(workers[-1].kill)
        sessions = [stack.enter_context(server.connect()) for _ in CALLS]
        pool = stack.enter_context(ThreadPoolExecutor(len(CALLS)))
        stack.callback(load.stop.set)
        threads = pool.map(load.repeat, sessions, CALLS)
        if idle_workers(conn, WORKERS):
            log.seek(0)
            raise RuntimeError(f"a worker finished no job before the migration:\n{log.read()}")

        with server.connect() as producer, producer.transaction():
            load.enqueued.append(value(producer, PRODUCERS["enqueue"]))
            load.calls.clear()  # Exclude the sessions' first calls from the baseline.
            time.sleep(seconds)
            start = time.monotonic()
            if plan.tool == "script":
                run_script(server, first, last)
            elif plan.tool == "alembic":
                run_alembic(server, "downgrade" if plan.downgrade else "upgrade", last)
            else:
                migrate(server, last, *(["--downgrade"] if plan.downgrade else []))
            end = time.monotonic()
            time.sleep(seconds)
            load.enqueued.append(value(producer, PRODUCERS["enqueue"]))
        idle = idle_workers(conn, WORKERS)
        load.stop.set()
        list(threads)

        pending = "select count(*) from all_jobs where job_id = any (%s) and state <> 'done'"
        unfinished = wait_for_zero(conn, pending, load.enqueued)
        exited = sum(worker.poll() is not None for worker in workers)
        # A session reports its deadlock count at the latest when it ends.
        for session in sessions:
            session.close()
        for worker in workers:
            worker.terminate()
            worker.wait(60)
        log.seek(0)
        warnings = log.read().splitlines()
        lost = """select count(*) from (
            select generate_series(1, %s::bigint) union all select unnest(%s::bigint[])
            except select job_id from all_jobs) lost"""
        deadlocks = "select deadlocks from pg_stat_database where datname = current_database()"
        faults = {
            "failed calls": len(load.errors),
            "worker warnings": len(warnings),
            "lost jobs": value(conn, lost, load.highest_id, load.enqueued),
            "unfinished jobs": unfinished,
            "deadlocks": value(conn, deadlocks),
            "workers that exited": exited,
            "idle workers": idle,
        }
    # The extra second includes the calls that compile the new functions.
    before, during = load.longest(start, end + 1)
    results = {
        "timed calls": len(load.calls),
        **faults,
        "migration duration": f"{end - start:.2f} s",
        "longest call before": f"{before.seconds * 1000:.0f} ms ({before.name})",
        "longest call during": f"{during.seconds * 1000:.0f} ms ({during.name})",
        "during / before": f"{during.seconds / before.seconds:.1f}",
    }
    for label, result in results.items():
        print(f"  {label:<21}{result}")
    for message, count in Counter(load.errors + warnings).most_common(10):
        print(f"  {count} x {message}")
    return {
        CALL_COUNT: len(load.calls),
        FAULTS: sum(faults.values()),
        DURATION: end - start,
        BEFORE: 1000 * before.seconds,
        DURING: 1000 * during.seconds,
    }


def run(server: Server, plan: Plan) -> Round:
    """Run one migration in a new database, beside workers of the previous package."""
    with tempfile.TemporaryDirectory() as folder:
        package = extract_old_package(Path(folder), PREVIOUS)
        return _measure(replace(server, name=f"pgq_upgrade_{os.getpid()}"), package, plan)
