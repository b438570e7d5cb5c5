"""Large numbers reach a task with their values, also from a producer that is not typed."""

from datetime import timedelta

from pgq_sql import Client
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

client = Client()
tasks = Tasks(client)
received = []


@tasks.task()
def measure(count: int, mass: float, other) -> None:
    received.append((count, mass, other))


with client:
    client.create_queue("default")
    measure.using(delay=timedelta(hours=1)).enqueue(10**20, 6.02e23, 1e16)
    client.enqueue(
        "default", {"count": 1e16, "mass": 1e16, "other": 1}, headers={"task": "measure"}
    )
    assert drain(client, tasks, with_scheduled=True, reraise=True).acked == 2
    assert received == [(10**16, 1e16, 1), (10**20, 6.02e23, 10**16)]
