"""A retry of the Celery adapter is in neither the error history nor the counts of failures."""

from pgq_sql import Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks

client = Client()
tasks = Tasks(client)
app = App(tasks)


@app.task(autoretry_for=(OSError,), default_retry_delay=3600)
def automatic():
    raise OSError("the mail server is down")


@app.task(bind=True)
def explicit(self):
    raise self.retry(exc=OSError("the mail server is down"), countdown=3600)


tasks.create_queues()
handles = [automatic.delay(), explicit.delay()]
report = tasks.worker().run(until_idle=True)

assert (report.released, report.retried, report.dead) == (2, 0, 0), report
assert not client.find_jobs({"state": "retrying"})
for handle in handles:
    job = client.get_job_by_external_id("default", handle.id)
    assert handle.state == "RETRY"
    assert (job.attempt, job.last_error) == (0, None), job
    assert not client.get_job_errors(job.job_id)
