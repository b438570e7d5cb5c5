"""An exception in a hook makes the job dead, also the one that `retry` raises."""

from pgq_sql import Client
from pgq_sql.celery import App, Task
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

client = Client()
tasks = Tasks(client)
app = App(tasks)
runs = []


class Retrying(Task):
    def on_success(self, *_arguments):
        raise self.retry(countdown=0)

    on_failure = on_retry = on_success


@app.task(base=Retrying, bind=True)
def charge(self, ending):
    runs.append(ending)
    if ending == "failure":
        raise OSError("the bank is down")
    if ending == "retry":
        raise self.retry(countdown=0)


tasks.create_queues()
endings = ["failure", "retry", "success"]
handles = [charge.delay(one) for one in endings]

assert drain(client, tasks, with_scheduled=True).dead == 3
assert sorted(runs) == endings, runs
assert [one.state for one in handles] == ["FAILURE"] * 3
