"""The demo's workload: one job per file counts its lines, and the results are verified."""

import hashlib
import os
import sysconfig
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import astuple, dataclass, field
from datetime import timedelta
from itertools import cycle
from pathlib import Path
from typing import Any

from ....client import Client
from ....client._internal import database_of
from ....errors import PgqError
from ....worker import Report, RunningJob, Worker

QUEUE = "demo"
BATCH = 200
ATTEMPTS = 3
BACKOFF = timedelta(milliseconds=200)
PINGS = 20
PING_PAUSE = 0.1
"""Seconds between pings, so that each finds the worker idle."""
STALL_TIMEOUT = 60.0
"""Seconds without progress after which the demo fails."""
KEEP = timedelta(days=1)


class Stalled(PgqError):
    """The demo's jobs made no progress within the timeout."""


@dataclass(frozen=True)
class LineCounts:
    """The result of one job."""

    sha256: str
    code: int
    comment: int
    blank: int


def count_lines(path: Path) -> LineCounts:
    """Count lines as bytes, because some standard library files are not valid text."""
    content = path.read_bytes()
    lines = [line.strip() for line in content.splitlines()]
    blank = lines.count(b"")
    comment = sum(line.startswith(b"#") for line in lines)
    digest = hashlib.sha256(content).hexdigest()
    return LineCounts(digest, len(lines) - blank - comment, comment, blank)


def standard_library() -> list[Path]:
    """Return the Python files of this interpreter's standard library."""
    paths: list[Path] = []
    for folder, subfolders, names in os.walk(sysconfig.get_path("stdlib")):
        subfolders[:] = set(subfolders) - {"site-packages", "dist-packages", "__pycache__"}
        paths += [Path(folder, name) for name in names if name.endswith(".py")]
    return sorted(filter(Path.is_file, paths))


@dataclass
class Work:
    """The handler and its results, which stay in memory."""

    results: dict[str, LineCounts] = field(default_factory=dict)
    runs: Counter[str] = field(default_factory=Counter)
    sent_at: dict[str, float] = field(default_factory=dict)
    waited: dict[str, float] = field(default_factory=dict)
    done_at: float = 0.0
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def handle(self, job: RunningJob) -> None:
        """Count a file's lines. A job without a path only records its latency."""
        started = time.perf_counter()
        name, path = job.payload["name"], job.payload.get("path")
        counted = count_lines(Path(path)) if path else None
        with self._lock:
            self.waited[name] = started - self.sent_at[name]
            self.runs[name] += 1
            if counted:
                self.results[name] = counted
            self.done_at = time.perf_counter()


class Demo:
    """One run of the demo against a database with the schema."""

    def __init__(self, client: Client, concurrency: int, queues: Sequence[str]) -> None:
        self.client = client
        self.work = Work()
        self.workers = {
            queue: Worker(
                client, {queue: self.work.handle}, concurrency=concurrency, find_shard=True
            )
            for queue in queues
        }
        self.running: list[Future[Report]] = []
        self._queues = cycle(queues)

    @property
    def report(self) -> Report:
        """The sum of the workers' reports."""
        reports = [astuple(worker.report) for worker in self.workers.values()]
        return Report(*map(sum, zip(*reports, strict=True)))

    def prepare(self) -> None:
        """Create the queues, or raise PgqError if one already has jobs."""
        for name in self.workers:
            created = self.client.create_queue(name, keep_done=KEEP, keep_dead=KEEP)
            if not created and self.client.next_run_at(name) is not None:
                raise PgqError(f'queue "{name}" already has jobs: run the demo in another database')

    def wait(self, ready: Callable[[], bool], state: Callable[[], object]) -> None:
        """Wait until `ready()` is true, or raise Stalled if `state()` stops changing."""
        last, deadline = state(), time.monotonic() + STALL_TIMEOUT
        while not ready():
            for stopped in filter(Future.done, self.running):
                stopped.result()
            if (now := state()) != last:
                last, deadline = now, time.monotonic() + STALL_TIMEOUT
            elif time.monotonic() > deadline:
                raise Stalled(f"no progress for {STALL_TIMEOUT:g} s: {self.report}")
            time.sleep(0.02)

    def wait_for(
        self, names: Sequence[str], progress: Callable[[int], None] = lambda _: None
    ) -> None:
        """Wait until all the named jobs have run."""

        def done() -> int:
            count = sum(map(self.work.runs.__contains__, names))
            progress(count)
            return count

        self.wait(lambda: done() == len(names), done)

    @contextmanager
    def working(self) -> Iterator[None]:
        """Run each worker in a thread, and re-raise its exception if it fails."""
        with ThreadPoolExecutor(len(self.workers), "pgq-demo") as executor:
            self.running = [executor.submit(worker.run) for worker in self.workers.values()]
            try:
                yield
            finally:
                for worker in self.workers.values():
                    worker.stop()
            for stopped in self.running:
                stopped.result()

    def count_files(self, paths: Sequence[Path], progress: Callable[[int], None]) -> float:
        """Enqueue the files in batches, wait for them, and return the jobs per second."""
        names = [str(path) for path in paths]
        started = time.perf_counter()
        for start in range(0, len(names), BATCH):
            batch = names[start : start + BATCH]
            self.work.sent_at |= dict.fromkeys(batch, time.perf_counter())
            self.client.enqueue_many(
                next(self._queues), [{"name": name, "path": name} for name in batch]
            )
        self.wait_for(names, progress)
        return len(names) / (self.work.done_at - started)

    def send(self, name: str, **options: Any) -> int:
        """Enqueue one job."""
        path = {} if name.startswith("ping") else {"path": name}
        self.work.sent_at[name] = time.perf_counter()
        return self.client.enqueue(next(self._queues), {"name": name, **path}, **options).job_id

    def fail(self, missing: Path) -> tuple[int, str]:
        """Enqueue a missing file, and return the dead job's attempts and error class."""
        job_id = self.send(str(missing), max_attempts=ATTEMPTS, retry_delay=BACKOFF)
        self.wait(lambda: self.report.dead > 0, lambda: self.report)
        query = "select attempt, error from {schema}.dead_jobs where job_id = %(job_id)s"
        attempts, error = database_of(self.client).query(query, job_id=job_id)[0]
        return attempts, error.partition(":")[0]

    def ping(self) -> list[float]:
        """Send single jobs to the idle worker and return their latencies in seconds."""
        names = [f"ping {number}" for number in range(PINGS)]
        for name in names:
            time.sleep(PING_PAUSE)
            self.send(name)
            self.wait_for([name])
        return [self.work.waited[name] for name in names]

    def verify(self, names: Sequence[str]) -> list[str]:
        """Return the differences from the expected results, after the worker has stopped."""
        expected = Report(
            claimed=len(names) + ATTEMPTS + PINGS,
            acked=len(names) + PINGS,
            retried=ATTEMPTS - 1,
            dead=1,
        )
        found = [f"{name} was counted {n} times" for name, n in self.work.runs.items() if n != 1]
        found += [f"{name} was not counted" for name in names if name not in self.work.results]
        if self.report != expected:
            found.append(f"the worker reports {self.report}, not {expected}")
        if any(map(self.client.next_run_at, self.workers)):
            found.append("there are jobs left in the queue")
        return found
