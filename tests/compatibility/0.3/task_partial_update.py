"""A partial update arrives with its set fields, and a test finds it by those fields."""

from pydantic import BaseModel

from pgq_sql import Client
from pgq_sql.tasks import Tasks
from pgq_sql.testing import assert_enqueued, drain


class Patch(BaseModel):
    name: str | None = None
    email: str | None = None


class StrictPatch(Patch, extra="forbid"):
    pass


client = Client()
tasks = Tasks(client)
updates = []


@tasks.task()
def update(patch: Patch, strict: StrictPatch) -> None:
    updates.extend(one.model_dump(exclude_unset=True) for one in (patch, strict))


with client:
    client.create_queue("default")
    update.enqueue(Patch(email=None), StrictPatch(name="Ada"))
    assert_enqueued(client, payload={"patch": {"email": None}, "strict": {"name": "Ada"}})
    drain(client, tasks, reraise=True)
    assert updates == [{"email": None}, {"name": "Ada"}]
