"""A drain logs a failure, and keeps a handler's context variables from the test."""

from contextvars import ContextVar
from unittest import TestCase

from pgq_sql import Client
from pgq_sql.testing import drain

tenant = ContextVar("tenant", default="none")


def handle(job):
    tenant.set(job.payload)
    raise ValueError("no stock")


with Client() as client:
    client.create_queue("orders", max_attempts=1)
    client.enqueue("orders", "acme")
    with TestCase().assertLogs("pgq_sql.worker", "ERROR") as logs:
        drain(client, {"orders": handle})
    assert "no stock" in logs.output[0]
    assert tenant.get() == "none"
