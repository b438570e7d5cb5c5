"""Workers of package 0.6 and of this package take turns with the retries of a Celery task."""

import json
from dataclasses import replace

import pytest

from support.install.programs import Runner
from support.install.releases import MAIN, installation

pytestmark = pytest.mark.slow

OLD = "0.6"
MIGRATE = "migrate"

APPLICATION = """
import json
import sys

from pgq_sql import Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks, current_job

tasks = Tasks(Client())
app = App(tasks)


@app.task(bind=True, name="fetch", max_retries=None)
def fetch(self, kind, page, padding=""):
    with open("runs", "a") as file:
        print(json.dumps([kind, self.request.retries, page]), file=file)
    if kind == "progress":
        current_job().set_progress({"page": page})
    if kind == "large" or (kind == "growing" and self.request.retries):
        padding = "x" * 100_000
    raise self.retry(args=[kind, page + 1, padding], countdown=3600, exc=OSError("down"))


with tasks.get_client() as client:
    if kinds := sys.argv[1:]:
        client.create_queue("default")
        for kind in kinds:
            fetch.delay(kind, 10)
    else:
        for job in client.list_jobs(state="scheduled"):
            client.promote(job.job_id)
        tasks.worker().run(until_idle=True)
"""


@pytest.fixture
def roll_out(server, empty_database, tmp_path):
    """Enqueues a job of each kind on schema 0006. Each turn migrates, or runs every job once."""
    old = Runner(installation(OLD), empty_database, server.dsn(), tmp_path)
    runners = {OLD: old, MAIN: replace(old, installation=installation(MAIN))}
    program = tmp_path / "application.py"
    program.write_text(APPLICATION)

    def run(kinds, turns):
        old.call("pgq", "migrate")
        old.call("python", program, *kinds)
        for turn in turns:
            if turn == MIGRATE:
                runners[MAIN].call("pgq", "migrate")
            else:
                runners[turn].call("python", program)
        runs = [json.loads(line) for line in (tmp_path / "work/runs").read_text().splitlines()]
        return {kind: [tuple(run[1:]) for run in runs if run[0] == kind] for kind in kinds}

    return run


def in_sequence(n):
    """Return the retries and the pages of n runs that each continue the previous one."""
    return [(retries, 10 + retries) for retries in range(n)]


def test_workers_alternate_before_and_after_the_migration(roll_out):
    runs = roll_out(["plain"], [OLD, MAIN, OLD, MIGRATE, MAIN, OLD, MAIN, MAIN, OLD])
    assert runs == {"plain": in_sequence(8)}


def test_own_progress_is_safe_if_the_workers_are_replaced_first(roll_out):
    runs = roll_out(["progress"], [OLD, MAIN, OLD, MIGRATE, MAIN, MAIN])
    assert runs == {"progress": in_sequence(5)}


def test_an_old_worker_repeats_runs_that_left_no_copy_in_the_progress(roll_out):
    runs = roll_out(["progress", "large", "growing"], [MIGRATE, MAIN, MAIN, OLD, MAIN])
    assert runs["progress"] == [(0, 10), (1, 11), (0, 10), (2, 12)]
    # Package 0.6 cannot store the large arguments, so the job is dead.
    assert runs["large"] == [(0, 10), (1, 11), (0, 10)]
    assert runs["growing"] == [(0, 10), (1, 11), (1, 11)]
