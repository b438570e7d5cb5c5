"""Runs a healthy system through bursts, rollouts and an upgrade, and expects no warning.

Sixteen `pgq worker` programs with the options of the production guide run tasks that always
succeed: in threads, in child processes and as coroutines. Each serves ten of the twenty queues,
which have a week of history. They begin with the package and the schema of the previous release.
The experiment then follows the upgrade guide: it migrates the schema, and rolls out the current
package. It ends with a second rollout, and a pause in which the workers close their surplus
connections.

A producer enqueues five jobs a second throughout. Two bursts follow each step. In each, eight
producers commit single jobs as fast as they can for four seconds. The jobs of the second burst have
a delay, so that the workers are idle during it.

From the migration on, the experiment calls `doctor()`, collects the queues' metrics and requests
the dashboard's pages, all with the current package. It reads the workers' logs at the end.
"""

import re
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import timedelta
from itertools import cycle, islice
from pathlib import Path

import psycopg
from psycopg.types.json import Jsonb

from bench import history
from bench.harness.baseline import COMMITS, extract_old_package
from bench.harness.delays import Delays
from bench.scenarios.payloads import document
from harness.load import healthy_app
from harness.load.monitoring import Monitoring
from harness.load.worker_process import WorkerProcess, guide_command, shut_down
from lab.environment import describe, private_server
from lab.records import Outcome
from support.postgres.servers import ROOT, wait_until

SUMMARY = """
{workers} workers serve {queues} queues with {done jobs at the start} done jobs. {jobs} jobs with
payloads of {bytes per payload} bytes must succeed in one attempt. Neither the workers' logs nor any
of {calls of `doctor`} calls of `doctor` may warn. None of {scrapes of metrics} scrapes of metrics
and {pages} pages of the dashboard may fail; the slowest page took {seconds of the slowest page} s.
"""
DELAYS = True
PRODUCERS = 8
BURST_SECONDS = 4
PAUSE_SECONDS = 40
TIMEOUT = 300
COMMANDS = {
    "threads": guide_command(f"{healthy_app.__name__}:blocking"),
    "processes": guide_command(f"{healthy_app.__name__}:blocking", processes=True),
    "coroutines": guide_command(f"{healthy_app.__name__}:coroutines"),
}
BATCHES = [
    ("threads", "processes", "coroutines", "coroutines"),
    ("threads", "threads", "coroutines", "coroutines"),
] * 2
"""The workers that a rollout replaces together."""
QUEUES = list(healthy_app.TASKS)
DONE_JOBS = 1_000_000
PAYLOAD_BYTES = (500, 2000, 20_000)

CREATE_QUEUE = """select pgq_sql.create_queue(
  %s, keep_done => '7 days', options => '{"retry_for": "1 day", "max_crashes": 6}')"""
ENQUEUE = "select job_id from pgq_sql.enqueue(%s, %s, headers => %s, delay => %s)"


def run(options):
    previous = max(COMMITS)
    with ExitStack() as stack:
        server = stack.enter_context(private_server(options.pg, Delays.of(options))).server
        # As a superuser, `doctor` sees all sessions.
        dsn = server.dsn(stack.enter_context(server.database(prefix="lab")))
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pgq-lab-")))
        migrate(dsn, previous)
        system = System(dsn, folder, stack)
        system.roll_out(extract_old_package(folder, previous))
        with ThreadPoolExecutor() as pool:
            stop = threading.Event()
            threads = [pool.submit(system.produce, stop, 0.2)]
            try:
                migrate(dsn, "head")
                threads += [pool.submit(loop, stop) for loop in system.monitoring.loops]
                system.run_bursts()
                system.roll_out(ROOT / "python")
                system.run_bursts()
                system.roll_out(ROOT / "python")
                system.run_bursts()
                time.sleep(PAUSE_SECONDS)
                system.run_bursts()
            finally:
                stop.set()
            for thread in threads:
                thread.result()
        return system.finish(describe(server))


def migrate(dsn, release):
    command = [sys.executable, "-m", "pgq_sql", "migrate", "--dsn", dsn, "--to", release]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


class System:
    """The queues, producers and workers. `stack` closes the connection and kills the workers."""

    def __init__(self, dsn, folder, stack):
        self.dsn, self.folder, self.stack = dsn, folder, stack
        self.conn = stack.enter_context(psycopg.connect(dsn, autocommit=True))
        self.workers, self.failed_workers = [], []
        self.versions = set()
        self.job_ids = []
        self.monitoring = Monitoring(dsn, QUEUES[0])
        self.payloads = [f'{{"document": {document(size)}}}' for size in PAYLOAD_BYTES]
        for queue in QUEUES:
            self.conn.execute(CREATE_QUEUE, [queue])
        self.fill_history()

    def fill_history(self):
        # In a new installation, the ids and the versions of queues both count from 1.
        queue_ids = [1 + n % len(QUEUES) for n in range(1000)]
        self.conn.execute(history.FILL, {"jobs": DONE_JOBS, "queue_ids": queue_ids})
        self.conn.execute("select setval('pgq_sql.job_id_seq', %s)", [DONE_JOBS])
        self.conn.execute("vacuum analyze")

    def value(self, query, *values):
        return self.conn.execute(query, values).fetchone()[0]

    def roll_out(self, package):
        """Replaces each batch of workers with ones that use the package in this folder."""
        earlier, self.workers = iter(self.workers), []
        for batch in BATCHES:
            self.start_workers(batch, package)
            self.failed_workers += shut_down(list(islice(earlier, len(batch))))

    def start_workers(self, kinds, package):
        began = self.value("select now()")
        for kind in kinds:
            name = f"{kind}-{len(self.workers)}"
            worker = WorkerProcess(
                COMMANDS[kind], self.dsn, name, self.folder, PYTHONPATH=str(package)
            )
            self.workers.append(self.stack.enter_context(worker))
        started = "select array(select version from pgq_sql.workers where first_seen_at > %s)"
        wait_until(lambda: len(self.value(started, began)) == len(kinds), TIMEOUT)
        self.versions.update(self.value(started, began))

    def produce(self, stop, pause=0, delay=None):
        queues, payloads = cycle(QUEUES), cycle(self.payloads)
        with psycopg.connect(self.dsn, autocommit=True) as conn:
            while not stop.wait(pause):
                queue = next(queues)
                values = [queue, next(payloads), Jsonb({"task": queue}), delay]
                (job_id,) = conn.execute(ENQUEUE, values).fetchone()
                self.job_ids.append(job_id)

    def run_bursts(self):
        for delay in (None, timedelta(seconds=BURST_SECONDS)):
            stop = threading.Event()
            threading.Timer(BURST_SECONDS, stop.set).start()
            with ThreadPoolExecutor(PRODUCERS) as pool:
                for thread in [pool.submit(self.produce, stop, 0, delay) for _ in range(PRODUCERS)]:
                    thread.result()
            self.drain()

    def drain(self):
        """Waits for the end of the jobs that have been enqueued so far."""
        last = max(self.job_ids)
        is_left = "select exists (select from pgq_sql.jobs where job_id <= %s)"
        wait_until(lambda: not self.value(is_left, last), TIMEOUT)

    def finish(self, server):
        self.drain()
        self.failed_workers += shut_down(self.workers)
        logs = "".join(worker.log.read_text() for worker in self.workers)
        assert re.search(r"\bINFO\b", logs), f"the logs name no levels:\n{logs}"
        warnings = re.findall(r"(?m)^.*\b(?:WARNING|ERROR|CRITICAL)\b.*", logs)
        done = "select count(*) from pgq_sql.done_jobs where job_id = any (%s) and attempt = 1"
        monitoring = self.monitoring
        figures = {
            "workers": len(self.workers),
            "queues": len(QUEUES),
            "done jobs at the start": DONE_JOBS,
            "bytes per payload": f"{min(PAYLOAD_BYTES):,} to {max(PAYLOAD_BYTES):,}",
            "jobs": len(self.job_ids),
            "versions that the workers reported": len(self.versions),
            "calls of `doctor`": monitoring.doctor_calls,
            "scrapes of metrics": monitoring.scrapes,
            "pages": len(monitoring.page_seconds),
            "seconds of the slowest page": round(max(monitoring.page_seconds), 1),
        }
        violations = {
            "jobs that did not succeed in one attempt": (
                len(self.job_ids) - self.value(done, self.job_ids)
            ),
            "warnings and errors of `doctor`": monitoring.findings.total(),
            "scrapes that failed": monitoring.failed_scrapes,
            "pages that failed or timed out": len(monitoring.failed_pages),
            "warnings and errors in the workers' logs": len(warnings),
            "workers that failed": len(self.failed_workers),
        }
        details = [*monitoring.findings.items(), *monitoring.failed_pages, *warnings]
        details += [worker.describe() for worker in self.failed_workers]
        return Outcome(server, figures, violations, list(map(str, details)))
