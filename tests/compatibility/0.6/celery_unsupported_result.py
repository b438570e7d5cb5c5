"""A result of an unsupported type fails its task with `EncodeError`, unless it is ignored."""

from pgq_sql import Client
from pgq_sql.celery import App, EncodeError, Task
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

client = Client()
tasks = Tasks(client)
app = App(tasks)
failures = []


class Reporting(Task):
    def on_failure(self, exc, *_arguments):
        failures.append(type(exc))


@app.task(base=Reporting)
def load():
    return object()


tasks.create_queues()
handle = load.delay()
load.apply_async(ignore_result=True)
report = drain(client, tasks)

assert (report.acked, report.dead) == (1, 1), report
assert handle.state == "FAILURE"
assert isinstance(handle.get(timeout=30, propagate=False), EncodeError)
assert failures == [EncodeError]
