"""An argument or a result arrives with its values, or causes an error."""

import json
import threading
from collections import OrderedDict, defaultdict, deque
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from functools import partial
from typing import Annotated, Any
from uuid import UUID, uuid4

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from pydantic import (
    AfterValidator,
    BaseModel,
    Field,
    PrivateAttr,
    SecretStr,
    model_serializer,
    model_validator,
)

from pgq_sql import Client, InvalidArgument, ResultNotKept
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain, enqueued
from support.integrations.task_values import (
    EXACT,
    Cat,
    Change,
    Colour,
    Dog,
    Event,
    Measurement,
    OpenPatch,
    Patch,
    Pet,
    Point,
    Price,
    Refund,
    StrictPatch,
    describe,
    echo,
)


@pytest.fixture
def client(client):
    client.alter_queue("q", keep_done=timedelta(hours=1))
    return client


def send(client, cases):
    """Run a job for each annotation and value. Return the arguments and the results."""
    tasks, received = Tasks(client), []
    jobs = [
        echo(tasks, annotation, f"echo{index}", received).enqueue(value)
        for index, (annotation, value) in enumerate(cases)
    ]
    assert drain(client, tasks, reraise=True).acked == len(jobs)
    return received, [job.result(0) for job in jobs]


def test_values_arrive_exactly(client):
    for values in send(client, EXACT):
        assert list(map(describe, values)) == [describe(value) for _, value in EXACT]


class Guarded(BaseModel):
    _lock: Any = PrivateAttr(default_factory=threading.Lock)


class Careless(BaseModel):
    name: str = None


@dataclass
class Weight:
    kilograms: float


class Version(BaseModel):
    major: int = 1

    @model_serializer
    def to_text(self):
        return f"v{self.major}"

    @model_validator(mode="before")
    @classmethod
    def from_text(cls, value):
        return {"major": value[1:]} if isinstance(value, str) else value


class StrictEvent(Event, extra="forbid"):
    pass


def test_values_arrive_as_the_annotation_reads_them(client):
    event = StrictEvent()
    cases = [
        (float, 1, 1.0),
        (Weight, Weight(1), Weight(1.0)),
        (Version, Version(), Version(major=1)),
        (float, -0.0, 0.0),
        (str, Colour.RED, "red"),
        (Any, {"colour": Colour.RED}, {"colour": "red"}),
        (Any, defaultdict(list, b=[], a=[]), {"a": [], "b": []}),
        (dict[str, int], OrderedDict(b=1, a=2), {"a": 2, "b": 1}),
        (dict, {"row": OrderedDict(b=1, a=2)}, {"row": {"a": 2, "b": 1}}),
        (Sequence[int], (1, 2), [1, 2]),
        (Any, {"pair": ("a", 1)}, {"pair": ["a", 1]}),
        (str | Colour, Colour.RED, "red"),
        (Annotated[str, AfterValidator(str.strip)], " a ", "a"),
        (Careless, Careless(), Careless()),
        # Such a model has no place for the list of unset fields.
        (StrictEvent, event, StrictEvent(**dict(event))),
    ]
    for values in send(client, [case[:2] for case in cases]):
        assert list(map(describe, values)) == [describe(case[2]) for case in cases]
    assert echo(Tasks(client), Guarded).prepare(Guarded()).payload == {"value": {}}


def test_the_wire_format_of_unset_fields():
    call = echo(Tasks(Client()), Patch).prepare(Patch(name="Anne"))
    stored = {"name": "Anne", "eMail": None, "active": True, "tags": []}
    assert call.payload == {"value": stored | {"pgq_unset": ["email", "active", "tags"]}}
    for kind in (StrictPatch, OpenPatch):
        call = echo(Tasks(Client()), kind).prepare(kind(name="Anne"))
        assert call.payload == {"value": {"name": "Anne"}}


class Renamed(BaseModel):
    password: str = Field("", serialization_alias="secret")


@pytest.mark.parametrize(
    ("annotation", "value", "reason"),
    [
        (Refund, Refund(dry_run=True), ".dry_run: an excluded field"),
        (list[Refund], [Refund().approved()], ".0._approved: a private attribute"),
        (Change, Change(Patch()).attempted(), ".attempts"),
        (Patch, StrictPatch(name="hunter2"), ": StrictPatch would arrive as Patch"),
        (Event | StrictPatch, StrictPatch(), ": StrictPatch would arrive as Event"),
        (Renamed, Renamed(password="hunter2"), ".password: conversion"),
        (Price, Price(cents=1), ".cents: conversion"),
        (OrderedDict[str, str], OrderedDict(b="hunter2", a=""), ": jsonb does not keep the order"),
        (Any, {1: "hunter2"}, ": conversion to JSON and back changes a key"),
        (Any, Decimal(1), ": Decimal would arrive as str"),
        (Decimal | str, "1", ": str would arrive as Decimal"),
        (deque[int], deque([1], maxlen=2), ""),
        (list[SecretStr], [SecretStr("hunter2")], ".0: conversion"),
        (str, "hunter2\0", ": NUL cannot be stored"),
        (dict[str, int], {"hunter2\0": 1}, ": a key: NUL cannot be stored"),
        (str, "hunter2\ud800", ""),
        (float, float("inf"), ""),
        (list[float], [2**53 + 1], ": a float cannot hold all digits"),
        pytest.param(int, 10**5000, "", id="too many digits"),
    ],
)
def test_an_argument_that_would_lose_a_value_is_rejected(annotation, value, reason):
    with pytest.raises(InvalidArgument) as caught:
        echo(Tasks(Client()), annotation).prepare(value)
    assert str(caught.value).startswith(f"task echo: argument value{reason}")
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (Patch, StrictPatch()),
        (Price, Price(cents=1)),
        (SecretStr, SecretStr("a")),
        (Any, {1: 2}),
        (Any, {1}),
        (Any, ("\0",)),
        (float, float("inf")),
        (UUID, str(UUID(int=1))),
    ],
)
def test_other_changes_are_rejected_without_a_warning(annotation, value, recwarn):
    with pytest.raises(InvalidArgument):
        echo(Tasks(Client()), annotation).prepare(value)
    assert not recwarn


def fussy(value):
    raise KeyError(value)


@pytest.mark.parametrize(
    ("annotation", "value", "reason"),
    [
        (int, "x", ": Input should be a valid integer"),
        (None, 1, ": Input should be None"),
        (Any, object(), ": object cannot be converted"),
        (Annotated[int, AfterValidator(fussy)], 1, ": its validation raised KeyError"),
        (dict, {"pgq_result_error": "text"}, ": the key pgq_result_error is reserved"),
    ],
)
def test_a_result_that_does_not_fit_is_an_error_of_its_reader(
    client, caplog, annotation, value, reason
):
    tasks, undone, read = Tasks(client), [], []

    def work():
        return value

    work.__annotations__["return"] = annotation
    undo = tasks.task("undo", queue="q")(lambda failure: undone.append(failure))
    task = tasks.task(queue="q", on_failure=undo)(work)

    @tasks.task(queue="q")
    def parent() -> None:
        with pytest.raises(ResultNotKept) as caught:
            task.result_of(*current_job().child_results())
        read.append(str(caught.value))

    job = task.enqueue()
    parent.using(children=[task.prepare()]).enqueue()
    assert tasks.worker().run(until_idle=True).acked == 3
    error = f"task work: result{reason}"
    assert (job.status(), undone) == ("done", [])
    assert caplog.text.count(f"result dropped: {error}") == 2
    assert error in read[0]
    with pytest.raises(ResultNotKept, match=error):
        job.result(0)


def test_a_generator_that_has_not_run_is_no_finished_work(client):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    def lazy() -> int:
        return (one for one in [1])

    lazy.enqueue()
    assert drain(client, tasks).dead == 1


def test_a_result_keeps_its_tuples_as_lists(client):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    def query() -> dict[str, Any]:
        return {"rows": [(1, "a")]}

    job = query.enqueue()
    drain(client, tasks, reraise=True)
    assert job.result(0) == {"rows": [[1, "a"]]}


def test_a_schedule_stores_the_exact_arguments(client, conn):
    tasks, received, value = Tasks(client), [], (Event(), 6.02e23)
    task = echo(tasks, tuple[Event, Any], received=received)
    tasks.schedule(task.prepare(value), cron="0 0 29 2 *")
    tasks.worker().run(until_idle=True)
    conn.execute("select pgq_sql.enqueue('q', payload, headers => headers) from pgq_sql.schedules")
    drain(client, tasks)
    assert describe(received[-1]) == describe(value)


def terse_dumps(value):
    return json.dumps(value).replace("e+", "e").encode()


@pytest.mark.parametrize(
    ("codec", "exact", "changed"),
    [
        ({"loads": partial(json.loads, parse_float=Decimal)}, (float, 0.1), (Any, 0.1)),
        ({"loads": partial(json.loads, parse_int=float)}, (Any, 6.02e23), (int, 10**30 + 1)),
        ({"dumps": terse_dumps}, (Any, 6.02e23), (str, "e+")),
    ],
)
def test_a_custom_codec_is_part_of_the_check(client, database, codec, exact, changed):
    with Client(database, **codec) as custom:
        assert describe(send(custom, [exact])) == describe(([exact[1]], [exact[1]]))
        with pytest.raises(InvalidArgument, match="argument value: the client's dumps or loads"):
            send(custom, [changed])


def test_large_floats_stay_floats_in_plain_jobs(client):
    payloads = [1e16, [-1.7976931348623157e308, 1.5e-20], {"1e+23": '\\"1e+23,', "n": 6.02e23}]
    client.enqueue("q", payloads)
    client.enqueue_many("q", payloads)
    stored = [job.payload for job in enqueued(client)]
    assert describe(stored) == describe([payloads, *payloads])


# Each strategy draws a pair: an annotation, and a strategy for values that match it.

ZONES = st.sampled_from([None, UTC, timezone(timedelta(hours=-5, minutes=-30))])
TEXT = st.text(st.characters(exclude_characters="\0", codec="utf-8"), max_size=4)
FLOATS = st.floats(allow_nan=False, allow_infinity=False)
DECIMALS = st.decimals(allow_nan=False, allow_infinity=False)
JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | FLOATS | TEXT,
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(TEXT, inner, max_size=2),
    max_leaves=4,
)


def models(kind, **optional):
    return st.fixed_dictionaries({}, optional=optional).map(lambda values: kind(**values))


def patches(kind):
    return models(kind, name=st.none() | TEXT, eMail=st.none() | TEXT, active=st.booleans())


KEYS = [(str, TEXT), (int, st.integers()), (UUID, st.uuids()), (date, st.dates())]
STORABLE = [
    *KEYS,
    (Any, JSON),
    (bool, st.booleans()),
    (float, FLOATS),
    (bytes, st.binary(max_size=4)),
    (Decimal, DECIMALS),
    (datetime, st.datetimes(timezones=ZONES)),
    (time, st.times(timezones=ZONES)),
    (timedelta, st.timedeltas(timedelta(days=-9999), timedelta(days=9999))),
    (Colour, st.just(Colour.RED)),
    *((kind, patches(kind)) for kind in (Patch, StrictPatch, OpenPatch)),
    (Event, models(Event, id=st.uuids(), patch=patches(Patch))),
    (Pet, st.sampled_from([Cat(), Dog(), Dog(kind="dog")])),
    (set[Point], st.sets(models(Point, x=st.integers(), y=st.none()), max_size=3)),
    (Measurement, st.builds(Measurement, estimate=FLOATS, exact=DECIMALS)),
    (Change, st.builds(Change, patches(Patch))),
]
DOUBTFUL = [
    (str, st.text(st.characters() | st.sampled_from("\0\ud800"), max_size=2)),
    (float, st.floats()),
    (Decimal, st.decimals()),
    (timedelta, st.timedeltas()),
    (Any, st.sets(st.integers()) | st.binary() | st.dates() | patches(Patch)),
    (Patch, patches(StrictPatch)),
    (Refund, st.sampled_from([Refund(), Refund(dry_run=True), Refund().approved()])),
    (Price, st.builds(Price, cents=st.integers(0, 1))),
    (OrderedDict[str, int], st.dictionaries(TEXT, st.integers(), max_size=3).map(OrderedDict)),
]


def containers(inner):
    def mapping(key, one):
        return dict[key[0], one[0]], st.dictionaries(key[1], one[1], max_size=3)

    return st.one_of(
        inner.map(lambda one: (list[one[0]], st.lists(one[1], max_size=3))),
        inner.map(lambda one: (one[0] | None, st.none() | one[1])),
        st.builds(lambda a, b: (tuple[a[0], b[0]], st.tuples(a[1], b[1])), inner, inner),
        st.builds(mapping, st.sampled_from(KEYS), inner),
    )


def cases(kinds):
    nested = st.recursive(kinds, containers, max_leaves=3)
    return nested.flatmap(lambda one: st.tuples(st.just(one[0]), one[1]))


UNIONS = st.builds(
    lambda a, b: (a[0] | b[0], a[1] | b[1]),
    *[st.sampled_from([one for one in STORABLE if one[0] not in (Any, Colour)])] * 2,
)


def is_accepted(annotation, value):
    try:
        echo(Tasks(Client()), annotation).prepare(value)
    except InvalidArgument:
        return False
    return True


@pytest.mark.parametrize("examples", [40, pytest.param(3000, marks=pytest.mark.lab)])
def test_whatever_enqueue_accepts_arrives_unchanged(client, examples):
    @settings(
        max_examples=examples,
        derandomize=True,
        database=None,
        deadline=None,
        suppress_health_check=list(HealthCheck),
    )
    @given(
        st.lists(cases(st.sampled_from(STORABLE)), min_size=2, max_size=2),
        st.lists(cases(st.sampled_from(DOUBTFUL) | UNIONS), min_size=2, max_size=2),
    )
    def check(storable, doubtful):
        sent = storable + [case for case in doubtful if is_accepted(*case)]
        for values in send(client, sent):
            assert list(map(describe, values)) == [describe(value) for _, value in sent]

    check()


class Generated(BaseModel):
    id: UUID = Field(default_factory=uuid4)


def takes_generated(p: Generated) -> None:
    pass


def test_dict_for_a_model_with_a_generated_default():
    task = Tasks(Client("host=/nonexistent")).task(queue="q")(takes_generated)
    with pytest.raises(InvalidArgument, match="argument p: expected Generated, got dict"):
        task.prepare({})


@pytest.mark.parametrize("kind", ["serialization_alias", "validation_alias"])
@pytest.mark.parametrize("default", [..., 0])
def test_a_one_way_alias_gets_a_remedy_that_works(kind, default):
    def prepare(option):
        class User(BaseModel):
            user_id: int = Field(default, **{option: "userId"})

        return echo(Tasks(Client()), list[User]).prepare([User(user_id=7, userId=7)])

    with pytest.raises(InvalidArgument, match=f"{kind}.* use alias="):
        prepare(kind)
    assert prepare("alias").payload == {"value": [{"userId": 7}]}


@pytest.mark.parametrize("kind", ["serialization_alias", "validation_alias"])
def test_a_result_with_a_one_way_alias_gets_the_same_remedy(client, caplog, kind):
    class User(BaseModel):
        user_id: int = Field(**{kind: "userId"})

    def give():
        return User(user_id=7, userId=7)

    give.__annotations__["return"] = User
    tasks = Tasks(client)
    tasks.task(queue="q")(give).enqueue()
    tasks.worker().run(until_idle=True)
    assert any("result dropped" in line and "use alias=" in line for line in caplog.messages)


def test_a_value_of_an_unknown_type_is_named_with_its_path():
    with pytest.raises(InvalidArgument, match=r"value\.a\.1\.b: object cannot be converted"):
        echo(Tasks(Client()), dict).prepare({"a": [1, {"b": object()}]})
