"""A step that succeeds within its attempts also does so while the schema is still at 0004."""

import subprocess
from datetime import timedelta

from pgq_sql import Client
from pgq_sql.testing import drain

subprocess.run(["pgq", "migrate", "--downgrade", "--to", "0004"], check=True)
client = Client()
calls = []


def pay(needed):
    calls.append(needed)
    if calls.count(needed) < needed:
        raise TimeoutError
    return "paid"


def handle(job):
    return job.step("pay", lambda: pay(job.payload), max_attempts=3)


client.create_queue("payouts", retry_delay=timedelta(0), keep_done=timedelta(hours=1))
jobs = client.enqueue_many("payouts", [1, 3])
drain(client, {"payouts": handle})
assert [client.wait(job.job_id, 0) for job in jobs] == ["paid", "paid"]
