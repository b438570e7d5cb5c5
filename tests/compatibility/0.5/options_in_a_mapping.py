"""The argument `options` accepts a mapping that is not a dict."""

from types import MappingProxyType

from pgq_sql import Client

OPTIONS = MappingProxyType({})

with Client() as client:
    client.create_queue("orders")
    client.enqueue("orders", {}, options=OPTIONS)
    assert client.report_worker("w", ["orders"], options=OPTIONS)
    _, (job,) = client.settle_and_claim(["orders"], "w", n=1, options=OPTIONS)
    client.signal(job.job_id, "paid")
    wait = client.wait_for_any(job.job_id, job.token, "payment", ["paid"], options=OPTIONS)
    assert wait.signal == "paid"
