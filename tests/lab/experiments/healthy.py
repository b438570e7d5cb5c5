"""Runs a healthy system through bursts, rollouts and an upgrade, and expects no warning.

Three `pgq worker` programs with the options of the production guide run tasks that always succeed:
in threads, in child processes and as coroutines. They begin with the package and the schema of the
previous release. The experiment then follows the upgrade guide: it rolls out the current package,
and migrates the schema. It ends with a second rollout, and a pause in which the workers close their
surplus connections.

A producer enqueues five jobs a second throughout. Two bursts follow each step. In each, eight
producers commit single jobs as fast as they can for four seconds. The jobs of the second burst have
a delay, so that the workers are idle during it.

The experiment calls `doctor()` with pauses of a second, and reads the workers' logs at the end.
"""

import re
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import timedelta
from itertools import cycle
from pathlib import Path

import psycopg
from psycopg.types.json import Jsonb

from bench.harness.baseline import COMMITS, extract_old_package
from bench.harness.delays import Delays
from harness.load import healthy_app
from harness.load.worker_process import WorkerProcess, guide_command, shut_down
from lab.environment import describe, private_server
from lab.records import Outcome
from support.postgres.servers import ROOT, wait_until

SUMMARY = """
{jobs} jobs must succeed in one attempt. Neither the workers' logs nor any of {calls of `doctor`}
calls of `doctor` may warn.
"""
DELAYS = True
PRODUCERS = 8
BURST_SECONDS = 4
PAUSE_SECONDS = 40
TIMEOUT = 300
COMMANDS = {
    "threads": guide_command(f"{healthy_app.__name__}:blocking", processes=False),
    "processes": guide_command(f"{healthy_app.__name__}:blocking"),
    "coroutines": guide_command(f"{healthy_app.__name__}:coroutines", processes=False),
}
TASKS = {"mails": healthy_app.send.name, "hooks": healthy_app.call.name}

CREATE_QUEUE = """select pgq_sql.create_queue(
  %s, keep_done => '7 days', options => '{"retry_for": "1 day", "max_crashes": 6}')"""
ENQUEUE = "select job_id from pgq_sql.enqueue(%s, '{}', headers => %s, delay => %s)"
FINDINGS = "select finding, subject from pgq_sql.doctor() where severity in ('warning', 'error')"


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
            threads = [pool.submit(system.produce, stop, 0.2), pool.submit(system.monitor, stop)]
            try:
                system.roll_out(ROOT / "python")
                system.run_bursts()
                migrate(dsn, "head")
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
        self.findings = Counter()
        self.doctor_calls = 0
        for queue in TASKS:
            self.conn.execute(CREATE_QUEUE, [queue])

    def value(self, query, *values):
        return self.conn.execute(query, values).fetchone()[0]

    def roll_out(self, package):
        """Starts workers with the package in this folder, and then stops the earlier workers."""
        began, earlier = self.value("select now()"), self.workers
        self.workers = [
            self.stack.enter_context(
                WorkerProcess(command, self.dsn, name, self.folder, PYTHONPATH=str(package))
            )
            for name, command in COMMANDS.items()
        ]
        started = "select array(select version from pgq_sql.workers where first_seen_at > %s)"
        wait_until(lambda: len(self.value(started, began)) == len(COMMANDS), TIMEOUT)
        self.versions.update(self.value(started, began))
        self.failed_workers += shut_down(earlier)

    def produce(self, stop, pause=0, delay=None):
        tasks = cycle(TASKS.items())
        with psycopg.connect(self.dsn, autocommit=True) as conn:
            while not stop.wait(pause):
                queue, task = next(tasks)
                (job_id,) = conn.execute(ENQUEUE, [queue, Jsonb({"task": task}), delay]).fetchone()
                self.job_ids.append(job_id)

    def monitor(self, stop):
        with psycopg.connect(self.dsn, autocommit=True) as conn:
            while not stop.wait(1):
                self.findings.update(conn.execute(FINDINGS))
                self.doctor_calls += 1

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
        figures = {
            "jobs": len(self.job_ids),
            "versions that the workers reported": len(self.versions),
            "calls of `doctor`": self.doctor_calls,
        }
        violations = {
            "jobs that did not succeed in one attempt": (
                len(self.job_ids) - self.value(done, self.job_ids)
            ),
            "warnings and errors of `doctor`": self.findings.total(),
            "warnings and errors in the workers' logs": len(warnings),
            "workers that failed": len(self.failed_workers),
        }
        details = [*self.findings.items(), *warnings, *(w.describe() for w in self.failed_workers)]
        return Outcome(server, figures, violations, list(map(str, details)))
