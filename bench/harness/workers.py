"""The workers that are compared, their queues, and control of their processes.

Each worker has its own process (worker_main.py) and database.
"""

from __future__ import annotations

import importlib.util
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import IO

from bench.harness.contenders import OURS, PAYLOAD

PROGRAM = Path(__file__).with_name("worker_main.py")
TIMEOUT = 60.0
"""Seconds to wait for a worker to make progress."""


@dataclass(frozen=True)
class Subject:
    """A worker, and the queue it works on."""

    name: str
    worker: str
    """Its name in worker_main.py."""
    schema: Callable[[], str] = lambda: OURS.setup
    fill: str = OURS.fill
    table: str = OURS.table
    """The job table, from which the worker deletes finished jobs."""
    needs: tuple[str, ...] = ()
    """Required third-party packages."""

    @property
    def setup(self) -> str:
        """The SQL that creates the queue."""
        return self.schema()

    @property
    def installed(self) -> bool:
        """True if the required packages are installed."""
        return all(map(importlib.util.find_spec, self.needs))


class Running:
    """A running worker process."""

    def __init__(self, name: str, process: subprocess.Popen[str], errors: IO[str]) -> None:
        self.pid = process.pid
        self._name = name
        self._lines = process.stdout
        self._errors = errors
        self._reports: SimpleQueue[str] = SimpleQueue()

    def next_call(self, timeout: float = TIMEOUT) -> tuple[float, float]:
        """Return the monotonic time and process CPU time of the next reported handler call."""
        try:
            line = self._reports.get(timeout=timeout)
        except Empty:
            raise RuntimeError(f"{self._name}: no job for {timeout:.0f} s") from None
        if not line:
            self._errors.seek(0)
            raise RuntimeError(f"{self._name} exited:\n{self._errors.read()}")
        called, cpu_seconds = line.split()
        return float(called), float(cpu_seconds)

    def listen(self) -> None:
        """Read the process's output until it exits."""
        for line in self._lines or ():
            self._reports.put(line)
        self._reports.put("")


@contextmanager
def running(subject: Subject, dsn: str, jobs: int) -> Iterator[Running]:
    """Run a worker that reports the first and last of `jobs` calls, or every call if 0."""
    command = [sys.executable, str(PROGRAM), subject.worker, dsn, str(jobs)]
    with (
        # An unread pipe could fill up and block the worker.
        tempfile.TemporaryFile("w+") as errors,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors, text=True) as process,
    ):
        worker = Running(subject.name, process, errors)
        reader = threading.Thread(target=worker.listen, daemon=True)
        reader.start()
        try:
            yield worker
        finally:
            process.terminate()
            reader.join(TIMEOUT)
            process.kill()  # in case it ignored SIGTERM


def _pgqueuer_schema() -> str:
    # pgqueuer recommends these autovacuum settings. Its tables are logged, like all others here.
    from pgqueuer.adapters.persistence.qb import QueryBuilderEnvironment

    queries = QueryBuilderEnvironment()
    return queries.build_install_query() + queries.build_optimize_autovacuum_query()


def _procrastinate_schema() -> str:
    from procrastinate.schema import SchemaManager

    return f"set client_min_messages = warning;\n{SchemaManager.get_schema()}"


BARE = Subject("bare", "bare")
LISTENER = Subject(
    "bare",
    "bare listener",
    schema=lambda: (
        "create table bare (id bigint generated always as identity primary key,"
        " payload jsonb not null)"
    ),
    table="bare",
)
ASYNC = Subject("AsyncWorker", "async")
BATCHES = Subject("AsyncWorker, batch handler", "batches")
THREADS = Subject("Worker", "threads")
PGQUEUER = Subject(
    "pgqueuer",
    "pgqueuer",
    schema=_pgqueuer_schema,
    # pgqueuer's enqueue also writes a log row.
    fill=f"""
with new as (
  insert into pgqueuer (priority, entrypoint, payload, status)
  select 0, 'bench', {PAYLOAD}::bytea, 'queued' from generate_series(1, %s)
  returning id, priority, entrypoint)
insert into pgqueuer_log (job_id, status, entrypoint, priority)
select id, 'queued', entrypoint, priority from new
""",
    table="pgqueuer",
    needs=("pgqueuer", "asyncpg", "uvloop"),
)
PGQUEUER_TUNED = replace(PGQUEUER, name="pgqueuer, tuned", worker="pgqueuer, tuned")
PGQUEUER_ONE = replace(PGQUEUER, worker="pgqueuer, one")
PROCRASTINATE = Subject(
    "procrastinate",
    "procrastinate",
    schema=_procrastinate_schema,
    fill=f"""
insert into procrastinate_jobs (queue_name, task_name, args)
select 'default', 'bench', {PAYLOAD} from generate_series(1, %s)
""",
    table="procrastinate_jobs",
    needs=("procrastinate", "uvloop"),
)
