"""An old worker does not undo a deployment, and workers prune the schedules that were removed."""

import os

import psycopg

from pgq_sql import Client, Schedule, Worker

with Client() as client, psycopg.connect(os.environ["PGQ_DSN"], autocommit=True) as conn:

    def start(crons: dict[str, str]) -> dict[str, str]:
        schedules = [Schedule(name, "q", cron=cron) for name, cron in crons.items()]
        Worker(client, {"q": repr}, schedules=schedules, prune_schedules=True).run(until_idle=True)
        return dict(conn.execute("select name, cron from pgq_sql.schedules").fetchall())

    client.create_queue("q")
    old = {"kept": "0 1 29 2 *", "removed": "0 1 29 2 *"}
    new = {"kept": "0 2 29 2 *", "added": "0 2 29 2 *"}
    assert [start(old), start(new), start(old), start({})] == [old, new, new, {}]
