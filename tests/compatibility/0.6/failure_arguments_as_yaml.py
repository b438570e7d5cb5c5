"""`failure.arguments` finds a default argument, and its copy as a dict can be written as YAML."""

import yaml

from pgq_sql import Client
from pgq_sql.tasks import Failure, Tasks
from pgq_sql.testing import drain

client = Client()
tasks = Tasks(client)
seen = []


@tasks.task(max_attempts=1)
def report(failure: Failure) -> None:
    seen.extend([failure.arguments["express"], yaml.safe_dump(dict(failure.arguments))])


@tasks.task(max_attempts=1, on_failure=report)
def ship(order: int, express: bool = False) -> None:
    raise ConnectionError


tasks.create_queues()
ship.enqueue(7)
drain(client, tasks)
assert seen == [False, "order: 7\n"], seen
