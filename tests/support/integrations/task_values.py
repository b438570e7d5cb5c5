"""Arguments for typed tasks, and a description of values that does not use the package's code.

Package 0.2 also imports this module, to run the jobs that the current package has enqueued.
"""

import enum
from collections import OrderedDict, deque
from dataclasses import dataclass, field, fields, is_dataclass
from datetime import UTC, date, datetime, time
from decimal import Decimal
from typing import Annotated, Any, Literal
from uuid import UUID, uuid4

from pydantic import (
    AfterValidator,
    BaseModel,
    ConfigDict,
    Field,
    PrivateAttr,
    RootModel,
    model_validator,
)
from typing_extensions import TypedDict


class Colour(enum.StrEnum):
    RED = "red"


class Patch(BaseModel):
    name: str | None = None
    email: str | None = Field(None, alias="eMail")
    active: bool = True
    tags: list[str] = Field(default_factory=list)


class StrictPatch(Patch):
    model_config = ConfigDict(extra="forbid")


class OpenPatch(Patch):
    model_config = ConfigDict(extra="allow")


class Event(BaseModel):
    id: UUID = Field(default_factory=uuid4)
    at: datetime = Field(default_factory=lambda: datetime.now(UTC))
    day: date = Field(default_factory=date.today)
    patch: Patch = Field(default_factory=Patch)


class Cat(BaseModel):
    kind: Literal["cat"] = "cat"


class Dog(BaseModel):
    kind: Literal["dog"] = "dog"


Pet = Annotated[Cat | Dog, Field(discriminator="kind")]


class Point(BaseModel, frozen=True):
    x: int = 0
    y: int | None = None


class OneOf(BaseModel):
    days: int = 0
    weeks: int = 0

    @model_validator(mode="after")
    def only_one(self):
        assert len(self.model_fields_set) == 1
        return self


class Numbers(BaseModel):
    first: int
    second: int = 2

    @model_validator(mode="before")
    @classmethod
    def parse(cls, values):
        return {key: int(one) for key, one in values.items()}


class Refund(BaseModel):
    dry_run: bool = Field(False, exclude=True)
    _approved: bool = PrivateAttr(False)

    def approved(self):
        self._approved = True
        return self


class Price(BaseModel):
    cents: Annotated[int, AfterValidator(lambda amount: amount * 100)]


class Measurement(BaseModel):
    estimate: float
    exact: Decimal


class Patches(RootModel[list[Patch]]):
    pass


class Pair(TypedDict):
    second: Patch
    first: Patch


@dataclass
class Change:
    patch: Patch
    attempts: int = field(default=0, init=False)

    def attempted(self):
        self.attempts += 1
        return self


@dataclass(frozen=True)
class Parcel:
    weight: int = 1
    fragile: bool = False


EXACT = [
    (tuple[Parcel, frozenset[Parcel]], (Parcel(), frozenset({Parcel(2), Parcel(fragile=True)}))),
    (Patch, Patch(name="Anne")),
    (Patch, Patch(eMail=None, active=True)),
    (StrictPatch, StrictPatch(name="Anne")),
    (OpenPatch, OpenPatch(nickname="Annie")),
    (Event, Event()),
    (list[Pet], [Dog(), Cat(kind="cat")]),
    (frozenset[Point], frozenset({Point(x=1), Point(y=2), Point()})),
    (OneOf, OneOf(weeks=2)),
    (tuple[Event, set[Point], OneOf], (Event(), {Point()}, OneOf(days=1))),
    (Numbers, Numbers(first="1")),
    (Refund, Refund()),
    (Measurement, Measurement(estimate=0.1 + 0.2, exact=Decimal("0.30000000000000004"))),
    (Patches, Patches([Patch(), Patch(tags=[])])),
    (Pair, {"second": Patch(active=True), "first": Patch()}),
    (dict[int, Patch], {10: Patch(active=True), 9: Patch()}),
    (Change, Change(Patch(name="Anne"))),
    (dict[str, Any], {"atoms": 6.02e23, "round": -1e16, "text": "[1e+23]", "whole": 10**23}),
    (list[int | float], [1e22, 10**22, 1.0, 1, 5e-324]),
    (dict[str, Any], {"pgq_unset": ["name"]}),
    (bytes, b"\0\xff"),
]
"""Annotations with values that arrive exactly as they were sent."""


def describe(value, *, set_fields=True):
    """Return everything that a task can observe of a value, in a form that `==` compares."""

    def part(one):
        return describe(one, set_fields=set_fields)

    if isinstance(value, BaseModel):
        given = sorted(value.model_fields_set) if set_fields else None
        content = [part(dict(value)), part(value.__pydantic_private__), given]
    elif is_dataclass(value):
        content = [part(getattr(value, one.name)) for one in fields(value)]
    elif isinstance(value, dict):
        content = [[part(key), part(one)] for key, one in value.items()]
        content = content if isinstance(value, OrderedDict) else sorted(content, key=repr)
    elif isinstance(value, set | frozenset):
        content = sorted(map(part, value), key=repr)
    elif isinstance(value, list | tuple | deque):
        content = list(map(part, value))
    elif isinstance(value, datetime | time):
        content = value.isoformat()
    else:
        content = repr(value + 0.0 if type(value) is float else value)  # -0.0 arrives as 0.0
    return [type(value).__name__, content]


def echo(tasks, annotation, name="echo", received=None):
    """Register a task that returns its argument, and appends it to `received`."""

    def function(value):
        if received is not None:
            received.append(value)
        return value

    function.__annotations__ = {"value": annotation, "return": annotation}
    return tasks.task(name, queue="q")(function)
