"""Tasks whose arguments and results cover the types that a task can store."""

from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum
from pathlib import PurePosixPath
from typing import Any, Literal
from uuid import UUID

from pydantic import BaseModel, Field

from pgq_sql import Client
from pgq_sql.tasks import Task, Tasks


class Colour(Enum):
    """An enumeration, which is stored by value."""

    RED = "red"


@dataclass
class Line:
    """A dataclass."""

    price: Decimal
    image: bytes


class Order(BaseModel):
    """A model with an alias and a nested dataclass."""

    order_id: int = Field(alias="orderId")
    lines: list[Line]


CALLS: dict[str, tuple[object, object]] = {
    "none": (int | None, None),
    "bool": (bool, True),
    "int": (int, -(2**70)),
    "float": (float, 0.1),
    "str": (str, 'é😀"\\\n'),
    "bytes": (bytes, b"\x00\xfb\xff"),
    "decimal": (Decimal, Decimal("12345678901234567.890")),
    "uuid": (UUID, UUID(int=1)),
    "utc": (datetime, datetime(2030, 1, 2, 3, 4, 5, 6, UTC)),
    "offset": (datetime, datetime(2030, 1, 2, tzinfo=timezone(timedelta(hours=5, minutes=30)))),
    "naive": (datetime, datetime(2030, 1, 2, 3, 4)),
    "date": (date, date(2030, 1, 2)),
    "time": (time, time(3, 4, 5)),
    "timedelta": (timedelta, timedelta(days=400, microseconds=1)),
    "path": (PurePosixPath, PurePosixPath("a/b.txt")),
    "enum": (Colour, Colour.RED),
    "literal": (Literal["a", "b"], "b"),
    "tuple": (tuple[int, str], (1, "a")),
    "set": (set[int], {7}),
    "dict": (dict[int, list[date]], {1: [date(2030, 1, 2)]}),
    "model": (Order, Order(orderId=1, lines=[Line(Decimal("1.50"), b"png")])),
    "any": (Any, {"a": [1, 2.5, None]}),
}
"""The name of each task, the type of its argument and result, and a value. Only add entries."""

VARIADIC = (UUID(int=1), UUID(int=2)), {"due": date(2030, 1, 2)}
"""The positional and the keyword arguments of the task `variadic`."""


def echo_tasks(client: Client) -> tuple[Tasks, dict[str, Task[..., Any, Any]], dict[str, object]]:
    """Return a registry, its tasks, and a dictionary in which each task notes its argument."""
    registry = Tasks(client)
    received: dict[str, object] = {}

    def register(name: str, annotation: object) -> Task[..., Any, Any]:
        def echo(value: object) -> object:
            received[name] = value
            return value

        echo.__annotations__ = {"value": annotation, "return": annotation}
        return registry.task(name, queue="tasks")(echo)

    @registry.task("variadic", queue="tasks")
    def variadic(*ids: UUID, **dates: date) -> None:
        received["variadic"] = ids, dates

    tasks = {name: register(name, kind) for name, (kind, _) in CALLS.items()}
    return registry, {**tasks, "variadic": variadic}, received
