"""A job's token increases after an expired lease and a restore, and only the last one acks."""

import time
from datetime import timedelta

from pgq_sql import Client

with Client() as client:
    client.create_queue("q", keep_done=timedelta(hours=1))
    job_id = client.enqueue("q", {}).job_id
    (first,) = client.claim("q", "w", visibility_timeout=timedelta(milliseconds=100))
    time.sleep(0.2)
    client.sweep()
    (second,) = client.claim("q", "w")
    client.cancel(job_id)
    client.restore_job(job_id)
    (third,) = client.claim("q", "w")
    assert first.token < second.token < third.token
    assert client.ack(job_id, second.token) != "acked"
    assert client.ack(job_id, third.token) == "acked"
