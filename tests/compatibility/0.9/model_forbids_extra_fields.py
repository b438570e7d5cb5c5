"""A queued job still runs after its model has gained `extra="forbid"`."""

from pydantic import BaseModel

from pgq_sql import Client
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

client = Client()
old, new = Tasks(client), Tasks(client)
shipped = []


class OldOrder(BaseModel):
    number: int
    note: str = ""


class Order(BaseModel, extra="forbid"):
    number: int
    note: str = ""


@old.task(queue="q", name="ship")
def old_ship(order: OldOrder) -> None: ...


@new.task(queue="q", name="ship")
def ship(order: Order) -> None:
    shipped.append(order)


client.create_queue("q")
old_ship.enqueue(OldOrder(number=7))
drain(client, new)
assert shipped == [Order(number=7)], shipped
