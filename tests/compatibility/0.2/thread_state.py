"""A handler keeps a session for each thread, and does not see the context of the main thread."""

import threading
from contextvars import Context, ContextVar

from pgq_sql import Client, Worker

user = ContextVar("user", default=None)
local = threading.local()
seen = []


def handle(job):
    local.calls = getattr(local, "calls", 0) + 1
    seen.append((local.calls, user.get()))


with Client() as client:
    client.create_queue("work")
    client.enqueue_many("work", [1, 2])
    user.set("admin")
    worker = Worker(client, {"work": handle}, concurrency=1)
    Context().run(worker.run, until_idle=True)
assert seen == [(1, None), (2, None)]
