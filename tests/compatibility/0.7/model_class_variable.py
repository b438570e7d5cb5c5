"""A task takes a model whose class variable hides one of pydantic's attributes."""

from typing import ClassVar

from pydantic import BaseModel

from pgq_sql import Client
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain


class Export(BaseModel):
    model_fields: ClassVar[list[str]] = ["total"]
    page: int = 1


client = Client()
tasks = Tasks(client)


@tasks.task()
def export(request: Export) -> None:
    assert request.page == 2


tasks.create_queues()
export.enqueue(Export(page=2))
assert drain(client, tasks, reraise=True).acked == 1
