"""The pattern of an exception group selects its jobs without naming their causes."""

from pgq_sql import Client
from pgq_sql.testing import drain


def fetch(job):
    raise ExceptionGroup("no feed", [OSError(job.payload)])


client = Client()
client.create_queue("feeds", max_attempts=1)
client.enqueue_many("feeds", ["down", "refused"])
drain(client, {"feeds": fetch})
pattern = "ExceptionGroup: no feed (# sub-exception)"
redriven = client.change_jobs("redrive", {"error_pattern": pattern})
assert len(redriven) == 2, redriven
