"""Runs `pgq worker` processes at a fixed rate with a fast clock, and samples what they use."""

import json
import os
import random
import signal
import statistics
import subprocess
import sys
import time
from collections import Counter, defaultdict
from contextlib import ExitStack, contextmanager, suppress
from datetime import timedelta
from itertools import cycle
from pathlib import Path

import psycopg

from harness.load import attempts, soak_app
from harness.load.control_loop import ControlLoop
from harness.load.worker_process import WorkerProcess, guide_command
from support.postgres.servers import wait_until

JOBS_PER_SECOND = 20
CLOCK_SPEED = 24 * 60
"""A day passes in a minute."""
LEASE = timedelta(hours=6)
"""On the fast clock."""
SAMPLE_SECONDS = 10
TEMPORARY_INTERVAL = 120
TEMPORARY_SECONDS = 20
DRAIN_SECONDS = 300

PGQ = Path(sys.executable).with_name("pgq")
# The queue's durations are on the fast clock, and those of the workers on the real one.
QUEUE_OPTIONS = f"--keep-dead 7d --visibility-timeout {LEASE.total_seconds():.0f}s"
WORKER_OPTIONS = ("--metrics-port", "0", "--sweep-interval", "20s")
PERMANENT_WORKERS = ("threads", "processes")
HANGING_JOBS = 12
"""One for each slot of the permanent workers."""
RETURN_LARGE_BLOCKS = {"MALLOC_MMAP_THRESHOLD_": str(2**20)}
"""Makes glibc return each freed block of 1 MB or more to the system."""

RELATIONS = """
select relname, relkind = 'r', pg_table_size(oid) from pg_class
where relnamespace = 'pgq_sql'::regnamespace and relkind in ('r', 'i')
"""


class Soak:
    """One run in a freshly installed database. It writes its samples and logs to `folder`."""

    def __init__(self, server, dsn, folder):
        self.server = server
        self.dsn = dsn
        self.folder = folder
        self.samples = []
        self.behaviours = []
        """The behaviour of each job, by its number."""
        self.events = defaultdict(Counter)
        """For each event of `soak_app`, how often it occurred to each job."""
        self.temporary_workers = 0
        self.jobs_left = 0
        self._control = ControlLoop(dsn)
        self._started_at = {}
        self._workers = {}
        self._events_path = folder / "events.jsonl"
        self._events_read = 0

    def run(self, seed, duration):
        self._events_path.touch()
        with psycopg.connect(self.dsn, autocommit=True) as conn, ExitStack() as stack:
            speed_up_clock(conn)
            stack.enter_context(self._control.listening())
            for command in ("create", f"alter {QUEUE_OPTIONS}"):
                arguments = [*command.split(), soak_app.QUEUE, "--dsn", self.dsn]
                subprocess.run([PGQ, *arguments], check=True, stdout=subprocess.DEVNULL)
            worker_dsn = self._create_role(conn, "worker", "producer")
            for name in PERMANENT_WORKERS:
                self._workers[name] = stack.enter_context(self._worker(name, worker_dsn))
            reporting = "select from pgq_sql.workers"
            wait_until(lambda: conn.execute(reporting).rowcount == len(self._workers), 120)
            with psycopg.connect(self._create_role(conn, "producer")) as producer:
                self._run_load(conn, producer, worker_dsn, random.Random(seed), duration)
            # Earlier timeouts would replace the children, and so hide their growth.
            for _ in range(HANGING_JOBS):
                soak_app.hang_once.using(conn=conn).enqueue()
            self._drain(conn)
        self._read_events()

    def log_audit(self):
        return attempts.LogAudit(self.folder, self._workers.values())

    def extra_waits(self):
        """Returns the extra wait of each job whose first attempt reached its task."""
        return self._control.extra_waits(self._started_at)

    def _create_role(self, conn, *capabilities):
        name, password = self.server.create_role()
        for capability in capabilities:
            conn.execute("select pgq_sql.grant_access(%s, %s)", [name, capability])
        return self.server.dsn(conn.info.dbname, name, password)

    @contextmanager
    def _worker(self, name, dsn, stop=signal.SIGTERM):
        command = guide_command(f"{soak_app.__name__}:tasks", processes=name != "threads")
        variables = {soak_app.EVENTS_VARIABLE: str(self._events_path), **RETURN_LARGE_BLOCKS}
        process = WorkerProcess([*command, *WORKER_OPTIONS], dsn, name, self.folder, **variables)
        try:
            yield process
            assert process.poll() is None, f"a worker has exited: see {process.log}"
        finally:
            process.send_signal(stop)
            process.wait(60)

    def _run_load(self, conn, producer, worker_dsn, rng, duration):
        """Enqueues and samples, and runs a temporary worker at intervals."""
        send = soak_app.send.using(conn=producer)
        behaviours = shuffled_behaviours(rng)
        stops = cycle([signal.SIGKILL, signal.SIGTERM])
        started = time.monotonic()
        with ExitStack() as temporary:
            for second in range(round(duration)):
                time.sleep(max(0, started + second - time.monotonic()))
                for _ in range(JOBS_PER_SECOND):
                    behaviour = next(behaviours)
                    send.enqueue(len(self.behaviours), behaviour, time.monotonic())
                    self.behaviours.append(behaviour)
                jobs = len(self.behaviours)
                self._control.announce(producer, range(jobs - JOBS_PER_SECOND, jobs))
                producer.commit()
                if second % TEMPORARY_INTERVAL == 0:
                    temporary.enter_context(self._worker("temporary", worker_dsn, stop=next(stops)))
                    self.temporary_workers += 1
                elif second % TEMPORARY_INTERVAL == TEMPORARY_SECONDS:
                    temporary.close()
                if (second + 1) % SAMPLE_SECONDS == 0:
                    self._sample(conn, time.monotonic() - started)

    def _drain(self, conn):
        deadline = time.monotonic() + DRAIN_SECONDS
        while (left := count_rows(conn, "job")) and time.monotonic() < deadline:
            time.sleep(1)
        self.jobs_left = left

    def _sample(self, conn, seconds):
        relations = conn.execute(RELATIONS).fetchall()
        sample = {
            "seconds": round(seconds, 1),
            "load average": os.getloadavg()[0],
            "tables": {name: size for name, is_table, size in relations if is_table},
            "indexes": {name: size for name, is_table, size in relations if not is_table},
            "rows": {name: count_rows(conn, name) for name, is_table, _ in relations if is_table},
            "memory": private_memory(self._workers),
            "latency": percentiles(self._read_events()),
        }
        self.samples.append(sample)
        with (self.folder / "samples.jsonl").open("a") as samples:
            samples.write(json.dumps(sample) + "\n")

    def _read_events(self):
        """Counts the new events, and returns the seconds that their jobs waited to start."""
        waits = []
        with self._events_path.open("rb") as lines:
            lines.seek(self._events_read)
            for line in lines:
                if not line.endswith(b"\n"):  # A worker is writing it.
                    break
                self._events_read += len(line)
                event, value = json.loads(line)
                if event == "started":
                    number, started_at, enqueued_at = value
                    self._started_at.setdefault(number, started_at)
                    waits.append(started_at - enqueued_at)
                else:
                    self.events[event][value] += 1
        return waits


def shuffled_behaviours(rng):
    """Yields behaviours in exact shares, so that chance does not make a table grow."""
    behaviours = [*Counter(soak_app.SUCCEEDING | soak_app.DYING).elements()]
    while True:
        yield from rng.sample(behaviours, len(behaviours))


def speed_up_clock(conn):
    (now,) = conn.execute("select clock_timestamp()::text").fetchone()
    origin = f"timestamptz '{now}'"
    conn.execute(
        "create or replace function pgq_sql._now() returns timestamptz language sql"
        f" return {origin} + (clock_timestamp() - {origin}) * {CLOCK_SPEED}"
    )


def count_rows(conn, table):
    return conn.execute(f'select count(*) from only pgq_sql."{table}"').fetchone()[0]


def percentiles(waits):
    # If no jobs started, they have waited since the previous sample.
    cuts = statistics.quantiles(waits if len(waits) > 1 else [SAMPLE_SECONDS] * 2, n=100)
    return {"median": cuts[49], "95th percentile": cuts[94]}


def private_memory(workers):
    """Returns the anonymous memory, resident or swapped, of each worker and its largest child."""
    statuses = {}
    for path in Path("/proc").glob("[0-9]*/status"):
        with suppress(OSError):  # The process has ended.
            fields = (line.split(":", 1) for line in path.read_text().splitlines())
            statuses[int(path.parent.name)] = dict(fields)

    def size(pid):
        return 1024 * sum(int(statuses[pid].get(k, "0").split()[0]) for k in ("RssAnon", "VmSwap"))

    def descendants(pid):
        for child, status in statuses.items():
            if int(status["PPid"]) == pid:
                yield child
                yield from descendants(child)

    sizes = {}
    for name, worker in workers.items():
        sizes[name] = size(worker.pid)
        if children := list(descendants(worker.pid)):
            sizes[f"{name}, largest child"] = max(map(size, children))
    return sizes
