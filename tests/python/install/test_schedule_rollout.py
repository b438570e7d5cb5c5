"""Schedules follow the live workers while the previous package is replaced, and restored."""

import os
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

import psycopg
import pytest

import pgq_sql
from pgq_sql import Client
from pgq_sql._schema import _install
from support.cases import lab
from support.install.releases import tree
from support.install.upgrade import PREVIOUS
from support.postgres.servers import wait_until
from support.worker.workers import PROGRAM_TIMEOUT

PROGRAM = """
import os, signal, sys
from datetime import timedelta
import pgq_sql, pgq_sql.tasks
assert pgq_sql.__file__.startswith(os.getcwd())

application, days, *names = sys.argv[1:]
tasks = pgq_sql.tasks.Tasks(pgq_sql.Client(), application=application or None)
second = timedelta(seconds=1)

@tasks.task(queue="q", name="clean", keep_done=timedelta(hours=1))
def clean(days: int) -> None: ...

for name in names:
    tasks.schedule(clean.prepare(days=int(days)), name=name, every=second)
worker = tasks.worker(report_interval=second)
signal.signal(signal.SIGTERM, lambda *_: worker.stop())
worker.run()
"""


@pytest.fixture
def release():
    return PREVIOUS


@pytest.mark.parametrize("application", ["", lab("shop")])
def test_a_rollout_from_the_previous_package_and_a_rollback(old_database, application):
    previous = tree(f"0.{int(PREVIOUS)}") / "python"
    old = previous, "30", "clean", "removed"
    new = Path(pgq_sql.__file__).parents[1], "3", "clean", "added"

    @contextmanager
    def worker(package, *arguments):
        command = [sys.executable, "-c", PROGRAM, application, *arguments]
        env = os.environ | {"PGQ_DSN": old_database}
        with subprocess.Popen(command, cwd=package, env=env) as process:
            try:
                yield
                process.terminate()
                assert process.wait(PROGRAM_TIMEOUT) == 0
            finally:
                process.kill()

    def awake():
        found = client.list_schedules()
        return {one.name: one.payload["days"] for one in found if one.dormant_since is None}

    def fires(**expected):
        def has_run():
            done = [job for job in client.list_jobs(state="done") if job.job_id > newest]
            return {(job.headers["schedule"], job.payload["days"]) for job in done} >= {
                *expected.items()
            }

        wait_until(lambda: awake() == expected, PROGRAM_TIMEOUT, message=str(expected))
        newest = max(one.last_job_id or 0 for one in client.list_schedules())
        wait_until(has_run, PROGRAM_TIMEOUT, message=f"the jobs of {expected}")

    def has_reported():
        query = "select from pgq_sql.schedule_report, pgq_sql.schedules s where s.name = 'clean'"
        return conn.execute(query).rowcount

    with (
        psycopg.connect(old_database, autocommit=True) as conn,
        Client(old_database) as client,
        ExitStack() as new_worker,
    ):
        with worker(*old):
            wait_until(has_reported, PROGRAM_TIMEOUT)
            _install.migrate(old_database)
            fires(clean=30, removed=30)
            new_worker.enter_context(worker(*new))
            fires(clean=3, added=3, removed=30)
        fires(clean=3, added=3)

        with worker(*old):
            fires(clean=3, added=3, removed=30)
            new_worker.close()
            fires(clean=30, removed=30)
