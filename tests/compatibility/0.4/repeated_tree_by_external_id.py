"""A producer that repeats a tree with an external id adds nothing while the root is stored."""

from pgq_sql import Client
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

client = Client()
tasks = Tasks(client)
charges = []


@tasks.task()
def charge(order: int) -> None:
    charges.append(order)


@tasks.task(max_attempts=1)
def reserve(order: int) -> None:
    raise RuntimeError("no stock")


@tasks.task(on_dead="cancel")
def ship(order: int) -> None: ...


def on_webhook(order):
    children = [charge.prepare(order), reserve.prepare(order)]
    return ship.using(children=children, external_id=f"order-{order}").enqueue(order)


tasks.create_queues()
on_webhook(7)
drain(client, tasks)
assert client.get_job_by_external_id("default", "order-7").state == "cancelled"
again = on_webhook(7)
drain(client, tasks)
assert (again.outcome, charges) == ("existing", [7]), (again.outcome, charges)
