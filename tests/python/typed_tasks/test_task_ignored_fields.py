"""A worker warns once of the stored fields that a task's types ignore, and runs the job."""

import asyncio
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Annotated, Any, Literal

import pytest
from pydantic import (
    AliasChoices,
    AliasPath,
    BaseModel,
    BeforeValidator,
    Field,
    RootModel,
    SkipValidation,
    computed_field,
    field_serializer,
    model_serializer,
    model_validator,
)
from typing_extensions import TypedDict

from pgq_sql import AsyncClient
from pgq_sql.tasks import Failure, Tasks
from pgq_sql.testing import async_drain, drain
from support.integrations.task_values import EXACT, echo

NEW = {"order": 1, "amount": "secret"}


class Refund(BaseModel, frozen=True):
    order: int


@dataclass
class RefundData:
    order: int


class RefundDict(TypedDict):
    order: int


class Node(BaseModel):
    next: "Node | int | None" = None


class Card(BaseModel):
    kind: Literal["card"] = "card"
    refund: Refund | None = Field(None, alias="Refund")


class Cash(BaseModel):
    kind: Literal["cash"]
    amount: str


class PartialRefund(Refund):
    amount: str


class Open(BaseModel, extra="allow"):
    model: Refund | None = None
    data: RefundData | None = None
    typed: RefundDict | None = None


class Aliased(BaseModel, populate_by_name=True):
    refund: Refund
    amount: str = Field(validation_alias=AliasPath("refund", "amount"))
    one: int = Field(validation_alias=AliasChoices("a", AliasPath("b", 0)))
    two: int = Field(alias="Two")


class Computed(Refund):
    @computed_field
    def amount(self) -> str:
        return "all"


@dataclass
class Derived(RefundData):
    amount: str = field(init=False, default="all")


class Migrated(Refund):
    @model_validator(mode="before")
    @classmethod
    def migrate(cls, data):
        return {"order": len(data["amount"])}


class Initialized(Refund):
    def __init__(self, order, amount):
        super().__init__(order=order + len(amount))


class Serialized(Refund):
    @model_serializer
    def dump(self):
        return NEW


class SerializedField(BaseModel):
    refund: Refund

    @field_serializer("refund")
    def dump(self, _):
        return NEW


IGNORED = [
    (Refund, NEW, "value.amount"),
    (RefundData, NEW, "value.amount"),
    (RefundDict, NEW, "value.amount"),
    (Refund | int | None, NEW, "value.amount"),
    (Refund | list[Refund], [NEW], "value.*.amount"),
    (list[Refund], [{"order": 1}, NEW, NEW], "value.*.amount"),
    (Sequence[RefundData], [NEW], "value.*.amount"),
    (Iterable[RefundDict], [NEW], "value.*.amount"),
    (frozenset[Refund], [NEW], "value.*.amount"),
    (tuple[dict, Refund], [{"secret": 1}, NEW], "value.*.amount"),
    (RootModel[list[Refund]], [NEW], "value.*.amount"),
    (dict[str, Refund], {"secret": NEW}, "value.*.amount"),
    (Mapping[str, Refund], {"secret": NEW}, "value.*.amount"),
    (Node, {"next": {"next": {"new": 1}}}, "value.next.next.new"),
    (Card | Cash, {"kind": "card", "amount": "secret"}, "value.amount"),
    (
        Annotated[Card | Cash, Field(discriminator="kind")],
        {"kind": "card", "Refund": NEW},
        "value.Refund.amount",
    ),
    (Card, {"refund": {"order": 1}}, "value.refund"),
    (Open, {"model": NEW, "secret": 1}, "value.model.amount"),
    (Refund, {"order": 1, "two\nlines": 1}, "value.two\nlines"),
]
EXPECTED = [
    (Refund, {"order": 1, "pgq_unset": []}),
    (Refund | PartialRefund, NEW),
    (Refund | dict[str, Any], NEW),
    (Open, {"data": NEW, "typed": NEW, "other": NEW}),
    (Aliased, {"refund": NEW, "b": [1], "two": 2}),
    (Aliased, {"refund": NEW, "a": 1, "Two": 2}),
    (Computed, NEW),
    (Derived, NEW),
    (Migrated, NEW),
    (Initialized, NEW),
    (Serialized, NEW),
    (SerializedField, {"refund": NEW}),
    (Annotated[Refund, BeforeValidator(Migrated.migrate)], NEW),
    (SkipValidation[Refund], NEW),
]


def reported(log):
    assert "secret" not in log
    return re.findall(r"task (\w+): ignored .*?: (.*);", log)


def store(client, task, payloads):
    client.enqueue_many("q", payloads, headers=[{"task": task}] * len(payloads))


def run(client, cases):
    """Run two jobs for each annotation and stored value, and return the arguments."""
    tasks, received = Tasks(client), []
    for index, (annotation, stored, *_) in enumerate(cases):

        def function(value):
            received.append(value)

        function.__annotations__ = {"value": annotation}
        tasks.task(f"t{index}", queue="q")(function)
        store(client, f"t{index}", [{"value": stored}] * 2)
    assert drain(client, tasks, reraise=True).acked == 2 * len(cases)
    return received


def test_each_task_warns_once_and_runs_without_the_field(client, caplog):
    assert run(client, IGNORED)[:2] == [Refund(order=1)] * 2
    assert reported(caplog.text) == [(f"t{i}", repr(case[2])) for i, case in enumerate(IGNORED)]


@pytest.mark.parametrize("key", ["cc", "carbonCopy"])
def test_an_unset_field_does_not_suppress_the_warning_of_a_set_one(client, caplog, key):
    class Newer(Card):
        cc: str = Field("", alias=key)

    old = Tasks(client)
    echo(old, list[Card | Cash], "pay")
    new = echo(Tasks(client), list[Newer], "pay")
    unset, given = Newer(), Newer(**{key: "secret"})
    for cards, warnings in ([unset], 1), ([unset], 1), ([given, unset], 2), ([given], 2):
        new.enqueue(cards)
        assert drain(client, old, reraise=True).acked == 1
        assert reported(caplog.text) == [("pay", f"'value.*.{key}'")] * warnings


def test_the_second_warning_names_only_the_set_fields(client, caplog):
    class Newer(Refund, frozen=True):
        cc: str = ""
        bcc: str = ""

    old = Tasks(client)
    echo(old, Refund, "pay")
    for refund in Newer(order=1), Newer(order=1, cc="secret"):
        echo(Tasks(client), Newer, "pay").enqueue(refund)
        drain(client, old, reraise=True)
    assert reported(caplog.text) == [("pay", "'value.bcc', 'value.cc'"), ("pay", "'value.cc'")]


def test_a_key_that_the_type_reads_or_writes_causes_no_warning(client, caplog):
    run(client, EXPECTED)
    assert reported(caplog.text) == []


def test_jobs_of_the_same_release_cause_no_warning(client, caplog):
    tasks = Tasks(client)
    for index, (annotation, value) in enumerate(EXACT):
        echo(tasks, annotation, f"echo{index}").enqueue(value)

    @tasks.task(queue="q")
    def give_up(failure: Failure): ...

    @tasks.task(queue="q", max_attempts=1, on_failure=give_up)
    def fail():
        raise ValueError

    fail.enqueue()
    assert drain(client, tasks).acked == len(EXACT) + 1
    assert reported(caplog.text) == []


def test_a_validator_runs_once_for_each_job(client, caplog):
    validated = []

    class Checked(Refund):
        @model_validator(mode="after")
        def check(self):
            validated.append(self)
            return self

    assert run(client, [(Checked, NEW)]) == validated
    assert reported(caplog.text) == [("t0", "'value.amount'")]


def test_a_deeply_nested_value_runs(client):
    stored = {}
    for _ in range(195):
        stored = {"next": stored}
    assert isinstance(run(client, [(Node, stored)])[0], Node)


class Left(BaseModel):
    kind: Literal[1]
    next: "Left | Right | None" = Field(None, discriminator="kind")


class Right(Left):
    kind: Literal[2]
    amount: str


def test_only_the_class_with_the_stored_tag_is_checked(client, caplog):
    run(client, [(Left, {"kind": 1, "next": {"kind": 1, "amount": "secret"}})])
    assert reported(caplog.text) == [("t0", "'value.next.amount'")]


def test_a_job_from_before_its_model_forbade_extra_keys_keeps_its_unset_fields(client):
    class Strict(Refund, extra="forbid"):
        amount: int = 0

    stored = [{"order": 1, "amount": 5, "pgq_unset": ["amount"]}]
    [refund], _ = run(client, [(list[Strict], stored)])
    assert (refund.amount, refund.model_fields_set) == (5, {"order"})


def test_a_coroutine_warns_of_optional_and_variadic_arguments(client, database, caplog):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    async def refund(*rest: Refund, last: Refund | None = None, **named: Refund): ...

    async def work():
        async with AsyncClient(database) as other:
            return await async_drain(other, tasks)

    payloads = [{}, {"*": [{"order": 1}, NEW], "last": NEW, "secret": NEW}]
    store(client, "refund", payloads)
    assert asyncio.run(work()).acked == 2
    assert reported(caplog.text) == [("refund", "'last.amount', 'named.amount', 'rest.*.amount'")]


APP = """
import pgq_sql.tasks, pydantic
tasks = pgq_sql.tasks.Tasks(pgq_sql.Client())

class Refund(pydantic.BaseModel):
    order: int

@tasks.task(queue="q")
def refund(request: Refund): ...
"""


@pytest.mark.parametrize(
    "mode", ["--processes=1", pytest.param("--concurrency=8", marks=pytest.mark.slow)]
)
def test_the_command_warns_once(client, database, tmp_path, mode):
    (tmp_path / "app.py").write_text(APP)
    store(client, "refund", [{"request": NEW, "*": []}] * 20)
    command = [sys.executable, "-m", "pgq_sql", "worker", "app:tasks", "--until-idle", mode]
    env = os.environ | {"PGQ_DSN": database}
    log = subprocess.check_output(
        command, cwd=tmp_path, env=env, stderr=subprocess.STDOUT, text=True, timeout=60
    )
    assert reported(log) == [("refund", "'request.amount'")]
