"""Middleware runs Celery tasks in the job's transaction, which only a success commits."""

import os
from contextvars import ContextVar

import psycopg

from pgq_sql import Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks

connection = ContextVar("connection")


def in_transaction(handler):
    def run(job):
        with job.transaction() as conn:
            connection.set(conn)
            return handler(job)

    return run


tasks = Tasks(Client(), middleware=[in_transaction])
app = App(tasks)


@app.task(bind=True)
def store(self, page, fails):
    connection.get().execute("insert into pages values (%s, %s)", [page, self.request.retries])
    if self.request.retries < 2:
        raise self.retry(args=[page + 1, fails], countdown=0)
    if fails:
        raise KeyError(page)


with psycopg.connect(os.environ["PGQ_DSN"], autocommit=True) as conn:
    conn.execute("create table pages (page integer, retries integer)")
    tasks.create_queues()
    stored, failed = store.delay(10, False), store.delay(20, True)
    tasks.worker().run(until_idle=True)
    assert stored.state == "SUCCESS", stored.state
    assert repr(failed.result) == "KeyError(22)", failed.result
    rows = conn.execute("select * from pages").fetchall()
    assert rows == [(12, 2)], rows
