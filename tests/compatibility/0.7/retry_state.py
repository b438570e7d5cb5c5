"""A consumer counts its own retries, which use no attempt."""

from pgq_sql import Client

with Client() as client:
    client.create_queue("q", max_attempts=1)
    job_id = client.enqueue("q").job_id
    assert client.get_retry_state(job_id) is None

    for retries in (1, 2):
        (job,) = client.claim("q", "consumer")
        client.save_retry_state(job_id, job.token, retries, {"page": retries}, error="timed out")
        client.release(job_id, job.token)
        saved = client.get_retry_state(job_id)
        assert (saved.retries, saved.state) == (retries, {"page": retries}), saved
