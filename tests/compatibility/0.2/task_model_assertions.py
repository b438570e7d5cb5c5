"""A test finds a task's job by an equal model, by its dump and by a field that was not set."""

from pydantic import BaseModel

from pgq_sql import Client
from pgq_sql.tasks import Tasks
from pgq_sql.testing import assert_enqueued, assert_not_enqueued


class Address(BaseModel, extra="forbid"):
    city: str
    floor: int | None = None


class Order(BaseModel):
    address: Address
    note: str | None = None
    count: int = 1


client = Client()
tasks = Tasks(client)


@tasks.task()
def ship(order: Order) -> None:
    pass


with client:
    client.create_queue("default")
    order = Order(address=Address(city="Oslo"))
    ship.enqueue(order)
    equal = Order(address=Address(city="Oslo", floor=None), count=1)
    (job,) = assert_enqueued(client, task=ship.prepare(equal))
    assert job.payload["order"]["note"] is None
    assert_enqueued(client, payload={"order": order.model_dump()}, n=1)
    assert_enqueued(client, payload_has={"order": {"address": {"floor": None}}}, n=1)
    assert_not_enqueued(client, task=ship.prepare(Order(address=order.address, count=2)))
