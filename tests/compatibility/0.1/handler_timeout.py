"""A handler that exceeds its timeout sees `job.lost`, and its attempt fails."""

from datetime import timedelta

from pgq_sql import Client, Consumer, Worker

seen = []


def handle(job):
    seen.append(job.lost.wait(60))


with Client() as client:
    client.create_queue("q", max_attempts=1)
    client.enqueue("q", {})
    consumer = Consumer(handle, timeout=timedelta(milliseconds=100))
    Worker(client, {"q": consumer}, concurrency=1).run(until_idle=True)
    (dead,) = client.list_jobs(queue="q", state="dead")

assert seen == [True]
assert dead.last_error.startswith("TimeoutError"), dead.last_error
