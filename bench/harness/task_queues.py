"""The task libraries that are compared, and control of their servers and processes."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from functools import cache
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path

from bench.harness import redis_server
from bench.harness.contenders import DEFAULTS, our_schema
from bench.harness.cpu_time import cpu_seconds_with_descendants
from bench.harness.server import ROOT, TIMEOUT, Server
from bench.harness.task_apps.times import create_times
from bench.harness.worker_command import WorkerCommand
from bench.harness.workers import Process

APPS = "bench.harness.task_apps"
OVERRIDES = ("CELERY_", "DRAMATIQ_", "DJANGO_", "PROCRASTINATE_", "PGQ_")
"""Prefixes of environment variables that could replace a library's settings or server."""


@dataclass(frozen=True)
class TaskLibrary:
    """A library that enqueues calls of functions."""

    name: str
    distribution: str
    app: str
    """Its module in task_apps."""
    backlog: int
    """The number of no-op jobs that one worker finishes in a few seconds."""
    on_redis: bool = False
    synced_redis: bool = False
    """True if Redis syncs each write to disk, as PostgreSQL does for each commit."""
    root: Path = ROOT
    """The source tree from which pgq_sql takes its package and schema."""
    has_options: bool = False
    """True if pgq_sql's task has its own `retry_for`, `keep_done` and `on_failure`."""
    queue_settings: str = ""
    """Further arguments of pgq_sql's `create_queue`, each after a comma."""
    document: str = ""
    """A JSON object that replaces the short string in each call."""


DEFAULT = TaskLibrary("pgq_sql", "pgq_sql", "pgq_app", 25_000, queue_settings=DEFAULTS)
TASK_OPTIONS = replace(DEFAULT, name="task options", backlog=15_000, has_options=True)
CELERY = TaskLibrary("Celery", "celery", "celery_app", 2500, on_redis=True)
DRAMATIQ = TaskLibrary("Dramatiq", "dramatiq", "dramatiq_app", 6000, on_redis=True)
PROCRASTINATE = TaskLibrary("procrastinate", "procrastinate", "procrastinate_app", 1000)
PEERS = [
    PROCRASTINATE,
    CELERY,
    replace(CELERY, name="synced Celery", backlog=1500, synced_redis=True),
    DRAMATIQ,
    replace(DRAMATIQ, name="synced Dramatiq", backlog=3000, synced_redis=True),
    TaskLibrary("django-tasks-db", "django-tasks-db", "django_app", 500),
]


@cache
def peer_versions() -> dict[str, str]:
    """Return the version of each peer that can run, and print a message for each other one."""
    found = {}
    for peer in PEERS:
        if peer.on_redis and not shutil.which(redis_server.PROGRAM):
            print(f"skipping {peer.name}: it needs {redis_server.PROGRAM} on PATH")
            continue
        try:
            found[peer.name] = version(peer.distribution)
        except PackageNotFoundError:
            print(f"skipping {peer.name}: it needs the extra bench-peers")
    return found


def available() -> list[TaskLibrary]:
    """Return pgq_sql and the peers that can run on this machine."""
    return [DEFAULT, *(peer for peer in PEERS if peer.name in peer_versions())]


class TaskQueue:
    """A library's own database or Redis server, with a producer. `stack` ends all of them."""

    def __init__(
        self,
        stack: ExitStack,
        server: Server,
        library: TaskLibrary,
        jobs: int,
        sleep: float = 0,
        workers: int = 1,
        *,
        orders_url: str = "",
        variables: dict[str, str] | None = None,
    ) -> None:
        """Prepare for `jobs` numbered jobs, whose handler sleeps for `sleep` seconds.

        With `orders_url`, the handler also logs, and writes a row to that database.
        All processes get `variables` in their environment.
        """
        self.library = library
        self._stack = stack
        self._processes: list[Process] = []
        self.database = None
        if library.on_redis:
            redis = redis_server.temporary_redis(server.delays, synced=library.synced_redis)
            self.url, self.server_pid = stack.enter_context(redis)
        else:
            schema = (
                our_schema(library.queue_settings, root=library.root)
                if library.distribution == DEFAULT.distribution
                else ""
            )
            self.database = stack.enter_context(server.database(schema))
            self.url = self.database.dsn
            self.server_pid = self.database.pid()
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.starts = create_times(folder / "starts", jobs)
        self.extra_sleep = create_times(folder / "extra_sleep", jobs)
        self._environment = {
            **{k: v for k, v in os.environ.items() if not k.upper().startswith(OVERRIDES)},
            "PYTHONPATH": os.pathsep.join([str(library.root / "python"), str(ROOT)]),
            "BENCH_URL": self.url,
            "BENCH_ORDERS_URL": orders_url,
            "BENCH_STARTS": str(folder / "starts"),
            "BENCH_EXTRA_SLEEP": str(folder / "extra_sleep"),
            "BENCH_DOCUMENT": library.document,
            "BENCH_SLEEP": str(sleep),
            "BENCH_PROCESSES": str(workers),
            "BENCH_OPTIONS": str(int(library.has_options)),
            **(variables or {}),
        }
        self.producer = self.start()

    def start(self) -> Process:
        """Start a process that imports the library and waits for commands."""
        process = self._stack.enter_context(_process_group(self.library, self._environment))
        self._processes.append(process)
        return process

    def start_command(self, command: str, variables: dict[str, str]) -> WorkerCommand:
        """Start the library's own worker command, in which `{app}` stands for the module."""
        command = command.format(app=f"{APPS}.{self.library.app}")
        environment = self._environment | variables
        worker = self._stack.enter_context(WorkerCommand.start(command, environment))
        self._processes.append(Process(self.library.name, worker.popen))
        return worker

    def ask(self, *command: object) -> float:
        """Run a command in the producer and return its answer."""
        send(self.producer, *command)
        return self.producer.next_time()

    def analyze(self) -> None:
        """Give PostgreSQL current statistics and a new checkpoint."""
        if self.database:
            with self.database.connect() as conn:
                conn.execute("vacuum analyze")
                conn.execute("checkpoint")

    def wait_until_started(self, numbers: Iterable[int]) -> None:
        """Wait until these jobs have started."""
        deadline = time.monotonic() + TIMEOUT
        for number in numbers:
            while not self.starts[number]:
                self._pause(deadline)

    def wait_until_finished(self, jobs: int) -> None:
        """Wait until `jobs` jobs have started and the server has no unfinished job."""
        deadline = time.monotonic() + TIMEOUT
        self.wait_until_started(range(jobs))
        while self.ask("unfinished"):
            self._pause(deadline)

    def check_processes(self) -> None:
        """Fail if the producer or a worker has exited."""
        if any(process.popen.poll() is not None for process in self._processes):
            raise RuntimeError(f"a process of {self.library.name} exited")

    def _pause(self, deadline: float) -> None:
        self.check_processes()
        if time.monotonic() > deadline:
            raise RuntimeError(f"{self.library.name} did not finish its jobs in {TIMEOUT} s")
        time.sleep(0.005)

    def cpu_seconds(self) -> float:
        """Return the CPU time of the server, the producer, the workers and their descendants."""
        clients = (process.popen.pid for process in self._processes)
        return cpu_seconds_with_descendants([self.server_pid, *clients])


def send(process: Process, *command: object) -> None:
    """Send one of the commands of task_apps/__main__.py."""
    assert process.popen.stdin
    process.popen.stdin.write(f"{' '.join(map(str, command))}\n".encode())


@contextmanager
def _process_group(library: TaskLibrary, environment: dict[str, str]) -> Iterator[Process]:
    with subprocess.Popen(
        [sys.executable, "-m", APPS, library.app],
        bufsize=0,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        env=environment,
        process_group=0,
    ) as popen:
        try:
            yield Process(library.name, popen)
        finally:
            with suppress(ProcessLookupError):
                os.killpg(popen.pid, signal.SIGKILL)
