"""An application that has both kinds of tasks. It writes to the file `runs`."""

import os
import signal
from contextvars import ContextVar
from datetime import timedelta
from pathlib import Path

from pgq_sql import Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks, current_job

tenant = ContextVar("tenant", default=None)


def with_tenant(handler):
    def run(job):
        token = tenant.set(job.headers["tenant"])
        try:
            return handler(job)
        finally:
            tenant.reset(token)

    return run


tasks = Tasks(Client(), headers=lambda: {"tenant": tenant.get()}, middleware=[with_tenant])
app = App(tasks)


@tasks.task(keep_done=timedelta(1))
def check_out(order_id: int) -> str:
    return charge.apply_async([order_id], headers={"source": "cart"}).id


@app.task(bind=True)
def charge(self, order_id):
    if not self.request.retries:
        raise self.retry(countdown=0)
    return [order_id, tenant.get(), self.request.headers]


@app.task(bind=True, max_retries=2)
def crash_in_first_retry(self, page):
    with Path("runs").open("a") as file:
        print(f"retry {self.request.retries}, page {page}", file=file)
    if self.request.retries == 1 and current_job().attempt == 1:
        os.kill(os.getpid(), signal.SIGKILL)
    raise self.retry(args=[page + 1], countdown=0, exc=OSError("down"))


crash_within_time_limit = app.task(
    crash_in_first_retry.__wrapped__.__func__,
    name="limited",
    bind=True,
    max_retries=2,
    time_limit=600,
)
