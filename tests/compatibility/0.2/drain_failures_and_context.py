"""A test reads a drain's failures from its result, and a handler's context from a wrapper."""

from contextvars import ContextVar, copy_context

from pgq_sql import Client
from pgq_sql.testing import drain

tenant = ContextVar("tenant")
last_job = ContextVar("last_job")


def handle(job):
    last_job.set(job.payload)
    raise ValueError(tenant.get())


with Client() as client:
    client.create_queue("orders", max_attempts=1)
    client.enqueue("orders", 7)
    tenant.set("acme")
    context = copy_context()
    (run,) = drain(client, {"orders": lambda job: context.run(handle, job)}).runs
    assert (run.outcome, str(run.exception)) == ("dead", "acme")
    assert context[last_job] == 7
