"""A step with max_attempts is called that often, and the handler then compensates once."""

from pgq_sql import Client, StepFailed
from pgq_sql.testing import drain

calls = []


def ship():
    calls.append("ship")
    raise OSError("the carrier is down")


def fulfil(job):
    try:
        job.step("ship", ship, max_attempts=2)
    except StepFailed:
        job.step("refund", lambda: calls.append("refund"))


with Client() as client:
    client.create_queue("orders")
    client.enqueue("orders", {})
    drain(client, {"orders": fulfil}, with_scheduled=True)
assert calls == ["ship", "ship", "refund"]
