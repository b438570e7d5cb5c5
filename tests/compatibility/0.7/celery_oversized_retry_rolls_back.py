"""Middleware sees a retry with oversized arguments as a failure, and rolls its writes back."""

import os

import psycopg

from pgq_sql import Client, Snooze
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks

conn = psycopg.connect(os.environ["PGQ_DSN"])


def in_transaction(handler):
    def run(job):
        try:
            result = handler(job)
        except Snooze:  # the job will continue, so its work is kept
            conn.commit()
            raise
        except Exception:
            conn.rollback()
            raise
        conn.commit()
        return result

    return run


client = Client()
tasks = Tasks(client, middleware=[in_transaction])
app = App(tasks)


@app.task(bind=True)
def collect(self, text):
    conn.execute("insert into pages values (1)")
    raise self.retry(args=["x" * 100_000], countdown=0)


with client, conn:
    conn.execute("create table pages (number integer)")
    conn.commit()
    client.create_queue("default", max_payload=2000)
    handle = collect.delay("")
    tasks.worker().run(until_idle=True)
    assert handle.state == "FAILURE", handle.state
    rows = conn.execute("select * from pages").fetchall()
    assert rows == [], f"the writes of the failed run were committed: {rows}"
