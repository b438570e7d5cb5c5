"""A job is reported after three crashes, and is dead after `max_crashes` of them."""

import time
from datetime import timedelta

from pgq_sql import Client

with Client() as client:
    client.create_queue("q", max_attempts=20, max_crashes=4)
    job_id = client.enqueue("q", headers={"task": "resize"}).job_id

    claims, reported = 0, set()
    while (job := client.get_job(job_id)).state != "dead":
        # Each consumer has its own label, and never settles its job.
        lease = timedelta(milliseconds=100)
        claims += len(client.claim("q", f"consumer {claims}", visibility_timeout=lease))
        reported |= {(one.task, one.job_id, one.crashes) for one in client.crashing_jobs()}
        time.sleep(0.02)

    assert claims == 4, claims
    assert ("resize", job_id, 3) in reported, reported
    assert job.last_error == "max_crashes reached: the lease expired 4 times in a row"
