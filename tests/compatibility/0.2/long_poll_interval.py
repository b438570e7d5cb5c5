"""A worker with a long `poll_interval` and no listener soon runs the job that follows its last."""

from datetime import timedelta

from pgq_sql import Client, Worker


def handle(job):
    if job.payload == "first":
        client.enqueue("work", "second", delay=timedelta(seconds=0.3))
    else:
        worker.stop()


with Client() as client:
    client.create_queue("work")
    client.enqueue("work", "first")
    worker = Worker(client, {"work": handle}, listen=False, poll_interval=timedelta(hours=1))
    assert worker.run().acked == 2
