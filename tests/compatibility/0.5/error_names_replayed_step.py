"""The error after a replayed failure names the step, also if the handler has given a reason."""

from datetime import timedelta

from pgq_sql import Client, DeadLetter
from pgq_sql.testing import drain


def charge():
    raise ValueError("declined")


def collect(job):
    try:
        job.step("card", charge)
    except ValueError:
        job.sleep("term of payment", timedelta(days=14))
    raise DeadLetter("unpaid")


client = Client()
client.create_queue("orders")
job_id = client.enqueue("orders", {}).job_id
drain(client, {"orders": collect}, with_scheduled=True)
error = client.get_result(job_id).error
assert error.startswith("unpaid\nStep 'card' was not called again"), error
