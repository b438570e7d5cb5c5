"""After the ack of a job, a consumer that claims until it gets nothing runs all its dependents."""

from pgq_sql import Client

with Client() as client:
    client.create_queue("q")
    first = client.enqueue("q", {})
    client.enqueue_many("q", [{}] * 3500, depends_on=[first.job_id])
    finished = 0
    while jobs := client.claim("q", "w", 4000):
        client.ack_many([job.job_id for job in jobs], [job.token for job in jobs])
        finished += len(jobs)
    assert finished == 3501, finished
