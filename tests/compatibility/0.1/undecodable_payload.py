"""A worker fails only the job whose payload the application's decoder rejects."""

import json

from pgq_sql import Client, Worker


def loads(text):
    value = json.loads(text)
    if value == "bad":
        raise ValueError("not allowed")
    return value


seen = []
with Client() as plain, Client(loads=loads) as strict:
    plain.create_queue("q", max_attempts=1)
    plain.enqueue_many("q", ["bad", "good"])
    Worker(strict, {"q": lambda job: seen.append(job.payload)}).run(until_idle=True)
    (dead,) = plain.list_jobs(queue="q", state="dead")

assert (seen, dead.payload) == (["good"], "bad")
assert "not allowed" in dead.last_error
