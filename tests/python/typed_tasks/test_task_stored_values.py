"""Values that a job has stored reach a task with their types, and can be stored again."""

from collections.abc import Mapping
from datetime import date
from typing import Any, ClassVar

import pytest
from pydantic import BaseModel

from pgq_sql import StepFailed
from pgq_sql.tasks import Failure, Tasks, current_job
from pgq_sql.testing import drain
from support.integrations.task_values import echo

DAY = date(2024, 1, 2)


class Booking(BaseModel, strict=True):
    day: date


class Export(BaseModel):
    model_fields: ClassVar[list[str]] = ["total"]  # hides the attribute of pydantic
    page: int


@pytest.mark.parametrize(
    ("annotation", "stored", "value"),
    [
        (Mapping[str, Booking], {"a": {"day": "2024-01-02"}}, {"a": Booking(day=DAY)}),
        (Mapping[str, date | str], {"a": "Ann", "b": "2024-01-02"}, {"a": "Ann", "b": DAY}),
        (Export, {"page": 2}, Export(page=2)),
    ],
    ids=["strict models", "unions", "class variable"],
)
def test_a_stored_argument_arrives_like_a_new_one(client, annotation, stored, value):
    tasks, received = Tasks(client), []
    client.enqueue("q", {"value": stored}, headers={"task": "echo"})
    echo(tasks, annotation, received=received).enqueue(value)

    drain(client, tasks, reraise=True)

    assert received == [value, value]


def test_the_arguments_of_a_failure_can_be_stored_like_any_json(client):
    tasks, seen = Tasks(client), []

    @tasks.task(queue="q", max_attempts=1)
    def refund(failure: Failure) -> Any:
        def decline():
            raise StepFailed("declined", failure.arguments)

        job = current_job()
        seen.append(job.step("plain", lambda: failure.arguments))
        seen.append(job.step("typed", lambda: failure.arguments, type=dict[str, Any]))
        with pytest.raises(StepFailed) as raised:
            job.step("decline", decline)
        seen.append(raised.value.data)
        return failure.arguments

    @tasks.task(queue="q", max_attempts=1, on_failure=refund)
    def ship(order: int, express: bool = False) -> None:
        raise ConnectionError

    ship.enqueue(7)

    assert [run.outcome for run in drain(client, tasks).runs] == ["dead", "acked"]
    assert seen == [{"order": 7}] * 3
