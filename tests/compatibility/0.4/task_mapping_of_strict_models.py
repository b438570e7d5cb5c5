"""A task can take a Mapping of strict models."""

from collections.abc import Mapping
from datetime import UTC, datetime

from pydantic import BaseModel, ConfigDict

from pgq_sql import Client
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain


class Booking(BaseModel):
    model_config = ConfigDict(strict=True)
    at: datetime


client = Client()
tasks = Tasks(client)
seen = []
when = datetime(2024, 1, 2, tzinfo=UTC)


@tasks.task()
def confirm(bookings: Mapping[str, Booking]) -> None:
    seen.append(bookings["ann"].at)


tasks.create_queues()
# This is the job that a producer of 0.4 stores.
text = "2024-01-02T00:00:00Z"
client.enqueue("default", {"bookings": {"ann": {"at": text}}}, headers={"task": "confirm"})
drain(client, tasks)
assert seen == [when], (seen, [(j.state, j.last_error) for j in client.find_jobs({})])

confirm.enqueue({"ann": Booking(at=when)})
drain(client, tasks)
assert seen == [when, when]
