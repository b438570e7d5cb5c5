"""A Celery task runs again after the crash of its child process."""

import os
from datetime import timedelta

from pgq_sql import Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks, current_job

client = Client()
tasks = Tasks(client)


@App(tasks).task(name="resize", queue="images")
def resize():
    if current_job().attempt == 1:
        os._exit(1)


if __name__ == "__main__":
    client.create_queue("images", retry_delay=timedelta(0))
    resize.delay()
    report = tasks.worker(processes=1).run(until_idle=True)
    assert (report.retried, report.acked, report.dead) == (1, 1, 0), report
