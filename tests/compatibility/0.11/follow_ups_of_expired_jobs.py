"""A worker that runs until it is idle, and a drain, run the follow-up job of every expired job."""

import time
from datetime import timedelta

from pgq_sql import Client, Worker
from pgq_sql.testing import drain


def fill(client, name):
    """Add 900 expired jobs and a ready one, and return the handlers. Three have a follow-up job."""
    alerts = f"{name}_alerts"
    client.create_queue(alerts)
    client.create_queue(name)
    follow_up = {"on_failure": {"queue": alerts}}
    for count, options in (600, {}), (3, follow_up), (297, {}):
        client.enqueue_many(
            name, [None] * count, expires_in=timedelta(milliseconds=1), options=options
        )
    client.enqueue(name)
    time.sleep(0.01)
    return {alerts: repr, name: repr}


with Client() as client:
    report = Worker(client, fill(client, "a"), listen=False, sweep_interval=None).run(
        until_idle=True
    )
    assert report.acked == 4, report
    drained = drain(client, fill(client, "b"))
    assert drained.acked == 4, drained
