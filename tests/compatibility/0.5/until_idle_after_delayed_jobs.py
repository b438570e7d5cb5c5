"""`until_idle` runs a ready job that follows many notifications which brought no job."""

import time
from datetime import timedelta

from pgq_sql import Client, Worker

client = Client()
sent = []


def plan(_):
    for _ in range(20):
        client.enqueue("mails", "later", delay=timedelta(seconds=55))
        time.sleep(0.02)
    client.enqueue("mails", "now")


client.create_queue("plans")
client.create_queue("mails")
client.enqueue("plans")
handlers = {"plans": plan, "mails": lambda job: sent.append(job.payload)}
Worker(client, handlers, concurrency=2, sweep_interval=None).run(until_idle=True)
assert sent == ["now"], sent
