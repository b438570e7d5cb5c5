"""The values of a Mapping arrive with the types that they have in a dict."""

from collections.abc import Mapping
from datetime import date

from pgq_sql import Client
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

client = Client()
tasks = Tasks(client)
seen = []


@tasks.task()
def render(context: Mapping[str, date | str]) -> None:
    seen.append(context)


tasks.create_queues()
context = {"name": "Ann", "due": date(2024, 1, 2)}
# This is the job that a producer of 0.4 stores.
stored = {"context": {"name": "Ann", "due": "2024-01-02"}}
client.enqueue("default", stored, headers={"task": "render"})
drain(client, tasks)
assert seen == [context], seen

render.enqueue(context)
drain(client, tasks)
assert seen == [context, context]
