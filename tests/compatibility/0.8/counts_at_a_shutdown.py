"""A job that outlasts the drain counts as released and keeps its attempt, unless it was acked."""

import threading
import time
from datetime import timedelta
from pathlib import Path

from pgq_sql import Client, Worker


def hang(job):
    if job.payload == "acked":
        with job.transaction():
            pass
    Path(job.payload).touch()
    time.sleep(600)


def stop_when_both_hang(worker):
    while not (Path("acked").exists() and Path("unfinished").exists()):
        time.sleep(0.05)
    worker.stop()


if __name__ == "__main__":
    with Client() as client:
        client.create_queue("q")
        client.enqueue_many("q", ["acked", "unfinished"])
        worker = Worker(client, {"q": hang}, processes=2, prefetch=0, drain_timeout=timedelta(0))
        threading.Thread(target=stop_when_both_hang, args=[worker], daemon=True).start()
        report = worker.run()

        assert (report.acked, report.retried, report.lost, report.left) == (1, 0, 0, 0), report
        assert report.released == report.claimed - 1, report
        (job,) = client.claim("q", "next", n=2)
        assert (job.payload, job.attempt) == ("unfinished", 1), job
