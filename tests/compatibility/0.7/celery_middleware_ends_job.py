"""A Celery task's retries, exception and oversized result are noted if middleware settles it."""

from pgq_sql import Client, ResultNotKept, Snooze
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain


def settling(handler):
    def run(job):
        try:
            with job.transaction():
                return handler(job)
        except Snooze:
            client.release(job.job_id, job.token)
            raise
        except KeyError:
            client.dead_letter(job.job_id, job.token)
            raise

    return run


client = Client()
tasks = Tasks(client, middleware=[settling])
app = App(tasks)


@app.task
def report():
    return "x" * 5000


@app.task
def fail():
    raise KeyError("order")


@app.task(bind=True)
def poll(self):
    if not self.request.retries:
        raise self.retry(countdown=0)


client.create_queue("default", max_payload=2000)
large, failed, retried = report.delay(), fail.delay(), poll.delay()
drain(client, tasks, limit=10)
outcomes = type(large.result), type(failed.result), retried.state
assert outcomes == (ResultNotKept, KeyError, "SUCCESS"), outcomes
