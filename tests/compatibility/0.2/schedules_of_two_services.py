"""Each of two services on one queue gets its schedule back when it restarts."""

import os

import psycopg

from pgq_sql import Client, Schedule, Worker
from pgq_sql.tasks import Tasks


def export() -> None:
    pass


def start_handlers(client: Client, name: str) -> None:
    schedule = Schedule(name, "shared", cron="@yearly")
    Worker(client, {"shared": repr}, schedules=[schedule]).run(until_idle=True)


def start_tasks(client: Client, name: str) -> None:
    tasks = Tasks(client)
    tasks.schedule(tasks.task(queue="shared")(export).prepare(), name=name, cron="@yearly")
    tasks.worker().run(until_idle=True)


with Client() as client, psycopg.connect(os.environ["PGQ_DSN"], autocommit=True) as conn:
    client.create_queue("shared")
    for start in start_handlers, start_tasks:
        for _ in range(2):
            start(client, "billing")
            start(client, "search")
            assert conn.execute("select count(*) from pgq_sql.schedules").fetchone() == (2,)
            assert [one for one in client.doctor() if "schedule" in one.finding] == []
            client.unschedule("billing")
            client.unschedule("search")
