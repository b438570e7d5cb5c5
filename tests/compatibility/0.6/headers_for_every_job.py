"""A request's id reaches its task, the job that this task enqueues, and a follow-up job."""

from contextvars import ContextVar

from pgq_sql import Client
from pgq_sql.tasks import Failure, Tasks
from pgq_sql.testing import drain

request_id = ContextVar("request_id", default=None)
seen = []


def with_request_id(handler):
    def run(job):
        request_id.set(job.headers.get("request_id"))
        return handler(job)

    return run


client = Client()
tasks = Tasks(
    client, headers=lambda: {"request_id": request_id.get()}, middleware=[with_request_id]
)


@tasks.task()
def notify(subject: str) -> None:
    seen.append((subject, request_id.get()))


@tasks.task()
def refund(failure: Failure) -> None:
    seen.append(("refund", request_id.get()))


@tasks.task(max_attempts=1, on_failure=refund)
def ship() -> None:
    notify.enqueue("shipping")
    raise ConnectionError


tasks.create_queues()
request_id.set("first")
ship.enqueue()
notify.using(headers={"request_id": "own"}).enqueue("audit")
request_id.set("second")
drain(client, tasks)
assert sorted(seen) == [("audit", "own"), ("refund", "first"), ("shipping", "first")], seen
