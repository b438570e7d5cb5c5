"""A worker leaves a job to another release if it does not know a value that the caller has set."""

import asyncio
import os
import subprocess
import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from decimal import Decimal
from typing import Annotated, Any, ClassVar, Literal
from uuid import UUID, uuid4

import pydantic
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
from pydantic.alias_generators import to_pascal
from typing_extensions import TypedDict

from pgq_sql import AsyncClient
from pgq_sql.tasks import Failure, Tasks
from pgq_sql.testing import async_drain, drain, enqueued
from support.integrations.task_values import EXACT, echo
from support.pages import set_clock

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
    amount: str = Field(validation_alias=AliasPath("other", "amount"))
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


class Forwarding(Refund):
    def __init__(self, **data):
        super().__init__(**data)


class Lenient(Refund, extra="ignore"):
    pass


@dataclass
class LenientData(RefundData):
    __pydantic_config__: ClassVar[Any] = {"extra": "ignore"}


class Renamed(BaseModel):
    total: str = Field(validation_alias=AliasChoices("total", "amount"))
    order: int


class Serialized(Refund):
    @model_serializer
    def dump(self):
        return NEW


class SerializedField(BaseModel):
    refund: Refund

    @field_serializer("refund")
    def dump(self, _):
        return NEW


class RenamedWithInit(Renamed):
    def __init__(self, **data):
        super().__init__(**data)


def copy_amount(data):
    return {"total": data["amount"], **data} if "amount" in data else data


class Copying(Refund):
    total: str = ""
    id: UUID = Field(default_factory=uuid4)
    migrate = model_validator(mode="before")(copy_amount)


class CopyingInit(Refund):
    total: str

    def __init__(self, **data):
        super().__init__(**copy_amount(data))


@dataclass
class TotalData(RefundData):
    total: str = ""


class TotalDict(RefundDict):
    total: str


@dataclass
class RandomData(RefundData):
    id: UUID = field(default_factory=uuid4)


FormerlyOld = Field(validation_alias=AliasChoices("refund", "old"))


class Moved(BaseModel):
    refund: Annotated[Refund, FormerlyOld]
    default: dict[str, str] = {"type": "model"}
    first: Lenient | None = Field(None, validation_alias=AliasPath("first", 0))
    last: Refund | None = Field(None, validation_alias=AliasPath("last", -1))


@dataclass
class MovedData:
    refund: Annotated[Refund, FormerlyOld]


class MovedDict(TypedDict):
    refund: Annotated[RefundDict, FormerlyOld]
    count: int


@dataclass
class Parcel:
    refund: Derived


class Capitalized(BaseModel, alias_generator=to_pascal):
    parcel: Parcel


UNKNOWN = [
    (Moved, {"old": NEW}, "amount"),
    (Moved, {"old": {"order": 1}, "last": [NEW]}, "amount"),
    (list[MovedData], [{"refund": {"order": 1}}, {"old": NEW}], "amount"),
    (MovedDict, {"old": NEW, "count": 1}, "amount"),
    (Capitalized, {"Parcel": {"Refund": {"Order": 1, "New": 1}}}, "New"),
    (Copying, NEW | {"new": 1}, "new"),
    (RenamedWithInit, NEW | {"new": 1}, "new"),
    (tuple[Copying, Refund], [NEW, NEW], "amount"),
    (tuple[CopyingInit, Refund], [NEW, NEW], "amount"),
    (tuple[Annotated[TotalDict, BeforeValidator(copy_amount)], RefundDict], [NEW, NEW], "amount"),
    (RandomData, NEW, "amount"),
    (Refund, NEW, "amount"),
    (RefundData, NEW, "amount"),
    (RefundDict, NEW, "amount"),
    (Forwarding, NEW, "amount"),
    (Refund | int | None, NEW, "amount"),
    (Refund | list[Refund], [NEW], "amount"),
    (list[Refund], [{"order": 1}, NEW, NEW], "amount"),
    (list[Refund], [NEW | {"pgq_unset": ["amount"]}, NEW], "amount"),
    (Sequence[RefundData], [NEW], "amount"),
    (Iterable[RefundDict], [NEW], "amount"),
    (frozenset[Refund], [{"order": 1}, NEW], "amount"),
    (tuple[dict, Refund], [{"secret": 1}, NEW], "amount"),
    (RootModel[list[Refund]], [NEW], "amount"),
    (dict[int, Refund], {"1": NEW}, "amount"),
    (Mapping[str, Refund], {"secret": NEW}, "amount"),
    (Node, {"next": {"next": {"new": 1}}}, "new"),
    (Card | Cash, {"kind": "card", "amount": "secret"}, "amount"),
    (
        Annotated[Card | Cash, Field(discriminator="kind")],
        {"kind": "card", "Refund": NEW},
        "amount",
    ),
    (Card, {"refund": {"order": 1}}, "refund"),
    (Open, {"model": NEW, "secret": 1}, "amount"),
    (Annotated[Refund, BeforeValidator(dict)], NEW, "amount"),
    (Refund, {"order": 1, "two\nlines": 1}, "two\nlines"),
]
ACCEPTED = [
    (Moved, {"old": {"order": 1}, "first": [NEW]}),
    (Moved, {"old": NEW | {"pgq_unset": ["amount"]}}),
    (MovedData, {"old": {"order": 1}}),
    (MovedDict, {"old": {"order": 1}, "count": 1}),
    (Capitalized, {"Parcel": {"Refund": {"Order": 1, "Amount": "all"}}}),
    (RenamedWithInit, NEW),
    (list[Copying], [NEW, {"order": 1}, NEW]),
    (CopyingInit, NEW),
    (tuple[Forwarding, Renamed], [{"order": 1}, NEW]),
    (Annotated[TotalData, BeforeValidator(copy_amount)], NEW),
    (Annotated[TotalDict, BeforeValidator(copy_amount)], NEW),
    (Lenient, NEW),
    (LenientData, NEW),
    (Renamed, NEW),
    (Refund, NEW | {"pgq_unset": ["amount"]}),
    (dict[int, int], {"1": 1, "01": 1}),
    (Refund, {"order": 1, "pgq_unset": []}),
    (Refund | PartialRefund, NEW),
    (Refund | dict[str, Any], NEW),
    (Open, {"data": NEW, "typed": NEW, "other": NEW}),
    (Aliased, {"refund": {"order": 1}, "other": NEW, "b": [1], "two": 2}),
    (Aliased, {"refund": {"order": 1}, "other": NEW, "a": 1, "Two": 2}),
    (Computed, NEW),
    (Derived, NEW),
    (Migrated, NEW),
    (Initialized, NEW),
    (Serialized, NEW),
    (SerializedField, {"refund": NEW}),
    (Annotated[Refund, BeforeValidator(Migrated.migrate)], NEW),
    (SkipValidation[Refund], NEW),
]


def store(client, task, payloads):
    client.enqueue_many("q", payloads, headers=[{"task": task}] * len(payloads))


def run(client, cases):
    """Run a job for each annotation and stored value. Return the arguments and the errors."""
    tasks, received = Tasks(client), []
    for index, (annotation, stored, *_) in enumerate(cases):

        def function(value):
            received.append(value)

        function.__annotations__ = {"value": annotation}
        tasks.task(f"t{index}", queue="q")(function)
        store(client, f"t{index}", [{"value": stored}])
    return received, [one.error for one in drain(client, tasks, reraise=True).runs]


def test_no_task_runs_without_a_set_field(client):
    errors = [
        f"task t{i}: argument value: unknown field {one[2]!r}" for i, one in enumerate(UNKNOWN)
    ]
    assert run(client, UNKNOWN) == ([], errors)


def test_a_key_that_the_type_reads_writes_or_ignores_is_accepted(client):
    assert run(client, ACCEPTED)[1] == [None] * len(ACCEPTED)


def test_a_value_under_its_former_key_keeps_its_unset_fields_and_its_digits(client):
    class Price(BaseModel):
        amount: Decimal = Decimal(0)

    class Offer(BaseModel):
        price: Price = Field(validation_alias=AliasChoices("price", "old"))

    unset, rounded = {"amount": "5", "pgq_unset": ["amount"]}, {"amount": 0.1234567890123456}
    [offer], errors = run(client, [(Offer, {"old": unset}), (Offer, {"old": rounded})])
    assert (offer.price.amount, offer.price.model_fields_set) == (5, set())
    assert errors == [None, "task t1: argument value: send a Decimal of over 15 digits as a string"]


@pytest.mark.parametrize("key", ["cc", "carbonCopy"])
def test_only_a_new_field_that_is_set_needs_a_new_worker(client, key):
    class Newer(Card):
        cc: str = Field("", alias=key)
        bcc: str = Field("", alias="blindCopy")

    old = Tasks(client)
    echo(old, list[Card | Cash], "pay")
    new = echo(Tasks(client), list[Newer], "pay")
    new.enqueue([Newer()])
    new.enqueue([Newer(), Newer(**{key: ""})])
    assert [one.outcome for one in drain(client, old).runs] == ["acked", "dead"]


@pytest.mark.parametrize("decorator", [dataclass, pydantic.dataclasses.dataclass])
def test_only_a_new_dataclass_field_without_its_default_needs_a_new_worker(client, decorator):
    @decorator
    class Newer(RefundData):
        gift: bool = False
        tags: list[str] = field(default_factory=list[str])

    old, received = Tasks(client), []
    echo(old, list[RefundData], "pay", received)
    new = echo(Tasks(client), list[Newer], "pay")
    for value in (Newer(1), Newer(2, gift=True), Newer(3, tags=["a"])):
        new.enqueue([Newer(0), value])
    assert [one.outcome for one in drain(client, old).runs] == ["acked", "dead", "dead"]
    assert received == [[RefundData(0), RefundData(1)]]


@pytest.mark.parametrize("config", [{}, {"extra": "forbid"}, {"extra": "allow"}])
def test_a_dataclass_keeps_a_value_whose_default_has_changed(client, config):
    @pydantic.dataclasses.dataclass(config=config)
    class Before:
        total: str = Field("all", alias="Total")

    @pydantic.dataclasses.dataclass(config=config)
    class After:
        total: str = Field("none", alias="Total")

    worker, received = Tasks(client), []
    echo(worker, After, received=received)
    echo(Tasks(client), Before).enqueue(Before(Total="all"))
    drain(client, worker, reraise=True)
    assert list(map(vars, received)) == [{"total": "all"}]


def releases(client):
    """Return the old tasks, the new ones, and a new task that has a further argument."""
    old, new = Tasks(client), Tasks(client)
    old.task("mail", queue="q")(lambda to: to)
    return old, new, new.task("mail", queue="q", max_attempts=1)(lambda to, lang="en": to + lang)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_job_waits_for_a_new_worker_without_using_an_attempt(client, conn, caplog, is_async):
    old, new, mail = releases(client)
    job = mail.using(keep_done=timedelta(hours=1)).enqueue("ada", lang="de")
    conn.execute("update pgq_sql.job set enqueued_at = now() - interval '2 days'")
    if is_async:
        counts = asyncio.run(old.async_worker().run(until_idle=True))
    else:
        counts = old.worker().run(until_idle=True)
    assert counts.retried >= 1
    assert counts.dead == 0
    error = "task mail: got an unexpected keyword argument 'lang'"
    assert error in caplog.text
    (waiting,) = enqueued(client)
    assert (waiting.attempt, waiting.last_error) == (0, error)
    assert conn.execute("select error from pgq_sql.job_errors").fetchall() == [(error,)]
    drain(client, new, with_scheduled=True)
    assert job.result(0) == "adade"


def work_at(conn, tasks, minutes):
    """Run a worker at this time of the database's stopped clock."""
    set_clock(conn, "timestamptz '2100-01-01 00:00Z'", minutes * 60)
    return tasks.worker().run(until_idle=True)


@pytest.mark.lab
def test_the_hour_starts_at_the_first_postponement_and_after_a_redrive(client, conn, caplog):
    old, _, mail = releases(client)
    job = mail.using(max_attempts=25).enqueue("ada", lang="de")
    for start in (0, 100):
        assert [work_at(conn, old, start + n).retried for n in range(0, 60, 2)].count(1) > 10
        assert work_at(conn, old, start + 60).dead == 1
        assert "'lang'" in enqueued(client, state="dead")[0].last_error
        client.redrive([job.job_id])
    assert caplog.text.count("dead-lettered: task mail: got an unexpected") == 2
    assert len(client.get_job_errors(job.job_id)) == 4


def test_a_run_on_a_new_worker_ends_the_hour(client, conn):
    old, _, mail = releases(client)
    mail.enqueue("ada", lang="de")
    assert work_at(conn, old, 0).retried == 1
    set_clock(conn, "timestamptz '2100-01-01 00:00Z'", 60)
    (job,) = client.claim("q", "newer")
    client.release(job.job_id, job.token)
    assert work_at(conn, old, 120).retried == 1


def test_a_task_that_is_unknown_for_a_day_uses_attempts(client, conn):
    old, _, _ = releases(client)
    job = client.enqueue("q", {}, headers={"task": "os.getpid"}, max_attempts=2)
    day = 24 * 60
    for start in (0, 2 * day):
        runs = [work_at(conn, old, start + n) for n in (0, day - 10, day, day + 60)]
        assert [(one.retried, one.dead) for one in runs] == [(0, 0), (0, 0), (1, 0), (0, 1)]
        assert client.get_job(job.job_id).last_error == "unknown task 'os.getpid'"
        client.redrive([job.job_id])


def test_jobs_of_the_same_release_run(client):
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


def test_a_validator_runs_once_for_each_job(client):
    validated = []

    class Checked(Refund):
        @model_validator(mode="after")
        def check(self):
            validated.append(self)
            return self

    assert run(client, [(Checked, NEW | {"pgq_unset": ["amount"]})])[0] == validated


def test_a_deeply_nested_value_runs(client):
    stored = {}
    for _ in range(195):
        stored = {"next": stored}
    assert isinstance(run(client, [(Node, stored)])[0][0], Node)


def test_a_job_from_before_its_model_forbade_extra_keys_keeps_its_unset_fields(client):
    class Strict(Refund, extra="forbid"):
        amount: int = 0

    stored = [{"order": 1, "amount": 5, "pgq_unset": ["amount"]}]
    [[refund]], _ = run(client, [(list[Strict], stored)])
    assert (refund.amount, refund.model_fields_set) == (5, {"order"})


def test_optional_and_variadic_arguments_are_checked(client, database):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    async def refund(*rest: Refund, last: Refund | None = None, **named: Refund): ...

    async def work():
        async with AsyncClient(database) as other:
            return await async_drain(other, tasks)

    store(client, "refund", [{}, {"*": [{"order": 1}, NEW]}, {"last": NEW}, {"other": NEW}])
    assert [one.outcome for one in asyncio.run(work()).runs] == ["acked", "dead", "dead", "dead"]


APP = """
import pgq_sql.tasks, pydantic
tasks = pgq_sql.tasks.Tasks(pgq_sql.Client())

class Refund(pydantic.BaseModel):
    order: int

@tasks.task(queue="q")
def refund(request: Refund): ...
"""


def test_a_child_process_postpones_a_job(client, conn, database, tmp_path):
    (tmp_path / "app.py").write_text(APP)
    store(client, "refund", [{"request": NEW}])
    command = [
        sys.executable,
        "-m",
        "pgq_sql",
        "worker",
        "app:tasks",
        "--until-idle",
        "--processes=1",
    ]
    subprocess.run(
        command, cwd=tmp_path, env=os.environ | {"PGQ_DSN": database}, check=True, timeout=60
    )
    (job,) = enqueued(client)
    assert job.attempt == 0
    assert job.last_error == "task refund: argument request: unknown field 'amount'"
