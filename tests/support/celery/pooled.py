"""An application whose middleware holds a transaction, on the pool that its client also uses."""

import atexit
import inspect
import os
from contextlib import ExitStack
from contextvars import ContextVar

from psycopg_pool import ConnectionPool

from pgq_sql import Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks, current_job

pool = ConnectionPool(os.environ["PGQ_DSN"], min_size=1, max_size=1, timeout=600, open=True)
atexit.register(pool.close)
borrowed = ContextVar("borrowed")


def transaction_per_job(handler):
    def call(job):
        with ExitStack() as stack:
            borrowed.set(stack)
            return handler(job)

    async def async_call(job):
        with ExitStack() as stack:
            borrowed.set(stack)
            return await handler(job)

    return async_call if inspect.iscoroutinefunction(handler) else call


tasks = Tasks(Client(pool), middleware=[transaction_per_job])
app = App(tasks)


def run(self, ending):
    conn = borrowed.get().enter_context(pool.connection())
    if not self.request.retries:
        current_job().ack(conn=conn)  # locks the job until the middleware rolls back
        self.retry(args=[ending.upper()], countdown=0)
    if ending == "FAIL":
        raise KeyError(ending)
    return ending * 1000


work = app.task(bind=True, queue="q")(run)
