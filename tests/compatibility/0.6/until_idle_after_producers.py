"""A run with `until_idle` that starts after the producers have committed leaves no ready job."""

from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

from pgq_sql import Client, Worker

client = Client()
sent = []


def produce():
    for number in range(20):
        client.enqueue("mails", "later", delay=timedelta(seconds=55))
        client.enqueue("mails", number)


def work():
    handlers = {"mails": lambda job: sent.append(job.payload)}
    Worker(client, handlers, sweep_interval=None).run(until_idle=True)


client.create_queue("mails")
with ThreadPoolExecutor() as pool:
    producer = pool.submit(produce)
    work()
    producer.result()
work()
assert sorted(one for one in sent if one != "later") == list(range(20)), sent
