"""An application's own sweep beside a worker leaves one dead job for each expired job."""

from datetime import timedelta

from pgq_sql import Client, Worker

with Client() as client:
    client.create_queue("work")
    client.create_queue("unread")
    expired = client.enqueue("unread", {}, expires_in=timedelta(0))
    client.enqueue("work", {})
    assert Worker(client, {"work": repr}).run(until_idle=True).acked == 1
    client.sweep()
    assert [job.job_id for job in client.list_jobs(state="dead")] == [expired.job_id]
