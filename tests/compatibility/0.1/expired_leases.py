"""A consumer whose leases expired twice still gets every job, under the same label."""

import time
from datetime import timedelta

from pgq_sql import Client

with Client() as client:
    client.create_queue("q", max_attempts=5, retry_delay=timedelta(0))
    client.enqueue_many("q", list(range(10)))

    def claimed(**options):
        """Yield each of the ten jobs as it becomes ready."""
        left = 10
        while left:
            jobs = client.claim("q", "consumer", left, **options)
            left -= len(jobs)
            yield from jobs
            time.sleep(0.01)

    for _ in range(2):
        assert len(list(claimed(visibility_timeout=timedelta(milliseconds=200)))) == 10

    done = {job.payload: client.ack(job.job_id, job.token) for job in claimed()}

    assert done == dict.fromkeys(range(10), "acked")
    assert client.list_jobs(queue="q", state="dead") == []
