"""Package 0.6 kept a task's retries in the job's progress. Such a job continues where it was."""

import sys

import pytest

from pgq_sql._schema._install import migrate
from support.install.install_methods import run
from support.install.releases import installation

# Runs the job twice. The third run of all overwrites the progress with the task's own.
APPLICATION = """
from pgq_sql import Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks, current_job

client = Client()
tasks = Tasks(client)

@App(tasks).task(bind=True, name="fetch", max_retries=None)
def fetch(self, page):
    print(self.request.retries, page)
    if self.request.retries == 2:
        current_job().set_progress({"page": page})
    raise self.retry(args=[page + 1], countdown=3600, exc=OSError("down"))

with client:
    if client.create_queue("default"):
        fetch.delay(10)
    for _ in range(2):
        for job in client.list_jobs(state="scheduled"):
            client.promote(job.job_id)
        tasks.worker().run(until_idle=True)
"""


@pytest.mark.parametrize("release", ["0006"])
@pytest.mark.lab
def test_a_job_of_package_0_6_keeps_its_retries_and_arguments(old_database):
    before = run(installation("0.6").python, "-c", APPLICATION, dsn=old_database)
    migrate(old_database)
    after = run(sys.executable, "-c", APPLICATION, dsn=old_database)

    assert before.out.splitlines() == ["0 10", "1 11"]
    assert after.out.splitlines() == ["2 12", "3 13"]
