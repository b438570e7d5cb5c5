"""What deployments, and a job that kills its workers, do to healthy long jobs in real workers.

The queue has the settings of the production guide, and short leases. `-s` prints the figures.
"""

import os
import subprocess
import sys
from datetime import timedelta

import pytest

from support.install.upgrade import column
from support.postgres.servers import wait_until

pytestmark = pytest.mark.lab

JOBS, WORKERS, DEPLOYMENTS, MAX_CRASHES = 18, 6, 6, 6
TIMEOUT = 240
QUIET = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
APPLICATION = """
import os, signal, time
from pathlib import Path

def handle(job):
    if job.payload == "kill":
        time.sleep(0.5)
        os.kill(os.getpid(), signal.SIGKILL)
    Path(f"started-{job.job_id}").touch()
    deadline = time.monotonic() + job.payload
    while time.monotonic() < deadline and not Path("finish").exists():
        time.sleep(0.1)

handlers = {"reports": handle}
"""
HELD = "pgq_sql.jobs j where j.queue = 'reports' and j.state = 'running'"
SUSPECTS = """select j.id from pgq_sql.job j join pgq_sql.suspect s on s.job_id = j.id
  where j.payload <> '"kill"' and s.attempt = j.attempt + (j.lease_until is null)::integer"""
CRASHES = """select coalesce(max(c.crashes), 0) from pgq_sql.crash_count c
  join pgq_sql.job j on j.id = c.job_id where j.payload <> '"kill"'"""


class Fleet:
    """Worker processes, and the worst that has been seen to happen to the healthy jobs."""

    def __init__(self, client, conn, dsn, folder):
        self.client, self.conn, self.dsn, self.folder = client, conn, dsn, folder
        self.processes = []
        self.suspects, self.crashes = set(), 0

    def enqueue(self, payloads):
        options = {"on_failure": {"queue": "refunds"}}
        self.client.enqueue_many("reports", payloads, options=options)

    def count(self, source):
        return column(self.conn, f"select count(*) from {source}")[0]

    def started(self):
        return len(list(self.folder.glob("started-*")))

    def supervise_until(self, condition):
        """Replace the workers that have ended, as a supervisor does, until the condition holds."""
        command = [sys.executable, "-m", "pgq_sql", "worker", "app:handlers"]
        command += ["--poll-interval", "500ms"]
        env = os.environ | {"PGQ_DSN": self.dsn}

        def step():
            self.processes = [one for one in self.processes if one.poll() is None]
            while len(self.processes) < WORKERS:
                self.processes.append(subprocess.Popen(command, cwd=self.folder, env=env, **QUIET))
            self.suspects.update(column(self.conn, SUSPECTS))
            self.crashes = max(self.crashes, *column(self.conn, CRASHES))
            return condition()

        wait_until(step, TIMEOUT)

    def kill(self):
        for process in self.processes:
            process.kill()
            process.wait()

    def finish(self):
        """Wait until all jobs have ended, and return the figures of the healthy ones."""
        self.supervise_until(lambda: not self.count("pgq_sql.jobs where queue = 'reports'"))
        attempts = column(self.conn, "select attempt from pgq_sql.done_jobs order by 1")
        figures = {
            "done": len(attempts),
            "attempts": {attempt: attempts.count(attempt) for attempt in attempts},
            "most crashes": self.crashes,
            "suspects": len(self.suspects),
            "refunds": self.count("pgq_sql.jobs where queue = 'refunds'"),
        }
        print(figures)
        return figures


@pytest.fixture
def fleet(client, conn, database, tmp_path):
    client.create_queue("refunds")
    client.create_queue(
        "reports",
        retry_for=timedelta(days=1),
        max_crashes=MAX_CRASHES,
        keep_done=timedelta(days=7),
        visibility_timeout=timedelta(seconds=4),
    )
    (tmp_path / "app.py").write_text(APPLICATION)
    fleet = Fleet(client, conn, database, tmp_path)
    yield fleet
    fleet.kill()


def test_deployments_cost_no_attempt(fleet, client):
    fleet.enqueue([3600] * JOBS)
    announced = (
        f"{HELD} and (j.job_id, j.token) in (select job_id, token from pgq_sql.stopping_lease)"
    )
    for _ in range(DEPLOYMENTS):
        # A stopping worker would release a job that it has claimed but not started.
        fleet.supervise_until(lambda: fleet.started() == JOBS)
        for process in fleet.processes:
            process.terminate()
        wait_until(lambda: fleet.count(announced) == JOBS, TIMEOUT)
        fleet.kill()
        for mark in fleet.folder.glob("started-*"):
            mark.unlink()
        wait_until(lambda: not fleet.count(HELD), TIMEOUT)
        assert not {one.finding for one in client.doctor()} & {
            "job keeps crashing",
            "jobs keep failing",
        }
    (fleet.folder / "finish").touch()
    assert fleet.finish() == {
        "done": JOBS,
        "attempts": {1: JOBS},
        "most crashes": 0,
        "suspects": 0,
        "refunds": 0,
    }


def test_a_job_that_kills_its_workers_dies_alone(fleet, conn):
    fleet.enqueue(["kill", *[10] * JOBS])
    figures = fleet.finish()
    assert (figures["done"], figures["refunds"]) == (JOBS, 1)
    assert conn.execute("select payload, attempt, error from pgq_sql.dead_jobs").fetchall() == [
        ("kill", MAX_CRASHES, "max_crashes reached: the job crashed 6 times in a row")
    ]
