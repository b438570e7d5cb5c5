"""A lease that expires after `announce_stop` uses an attempt, but is no crash."""

import time
from datetime import timedelta

from pgq_sql import Client

with Client() as client:
    client.create_queue("q", max_attempts=6, max_crashes=4)
    job_id = client.enqueue("q").job_id

    claims = 0
    while client.get_job(job_id).state != "dead":
        for job in client.claim("q", f"consumer {claims}"):
            claims += 1
            assert client.announce_stop([job.job_id], [job.token]) == 1
            client.heartbeat(job.job_id, job.token, extend=timedelta(milliseconds=1))
        time.sleep(0.02)

    assert claims == 6, claims
