"""A task that is revoked before its time limit cleans up in `after_return`."""

import threading

from pgq_sql import Client
from pgq_sql.celery import App, Task
from pgq_sql.tasks import Tasks, current_job

tasks = Tasks(Client())
app = App(tasks)
cleaned_up = threading.Event()


class Cleaning(Task):
    def after_return(self, *_arguments):
        cleaned_up.set()


@app.task(base=Cleaning, time_limit=600)
def convert():
    handle.revoke(terminate=True)
    current_job().lost.wait()


tasks.create_queues()
handle = convert.delay()
tasks.worker().run(until_idle=True)
assert cleaned_up.wait(30)
