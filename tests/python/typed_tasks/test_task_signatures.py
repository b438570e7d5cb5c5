"""Functions that were written for another queue keep their signatures, or get a helpful error."""

import asyncio
import typing
from collections import ChainMap, abc, deque
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from functools import partial, wraps
from types import MappingProxyType
from typing import Annotated, Any, ParamSpec, TypedDict, Unpack
from uuid import UUID

import psycopg
import pytest

from pgq_sql import Client, InvalidArgument, PgqError, ResultNotKept
from pgq_sql.tasks import Tasks
from pgq_sql.testing import assert_enqueued, drain
from support.integrations.task_values import Patch, describe, echo

DAY = date(2030, 1, 2)
HOUR = timedelta(hours=1)
P = ParamSpec("P")


@pytest.fixture
def tasks(client):
    client.alter_queue("q", keep_done=HOUR)
    return Tasks(client)


@pytest.mark.parametrize("is_async", [False, True])
def test_variadic_arguments_arrive(tasks, is_async):
    received = []

    @tasks.task(queue="q")
    def note(a, b=2, *args, c=3, **kwargs):
        received.append((a, b, args, c, kwargs))

    calls = [
        ((1,), {}, {"a": 1}),
        ((1, 5, "x", [None]), {}, {"a": 1, "b": 5, "*": ["x", [None]]}),
        ((1, 5, 6), {"c": 7, "d": 8}, {"a": 1, "b": 5, "*": [6], "c": 7, "d": 8}),
        ((), {"a": 1, "args": 2, "kwargs": 3}, {"a": 1, "args": 2, "kwargs": 3}),
        ((1,), {"self": 2, "not a name": 3}, {"a": 1, "self": 2, "not a name": 3}),
    ]
    for args, kwargs, payload in calls:
        note(*args, **kwargs)
        assert note.prepare(*args, **kwargs).payload == payload
        note.enqueue(*args, **kwargs)
    if is_async:
        asyncio.run(tasks.async_worker(concurrency=1).run(until_idle=True))
    else:
        tasks.worker(concurrency=1).run(until_idle=True)
    assert received[len(calls) :] == received[: len(calls)]


class Extras(TypedDict, total=False):
    day: date


def test_variadic_arguments_convert_by_annotation(client, tasks):
    received = []

    @tasks.task(queue="q")
    async def typed(*amounts: Decimal, **patches: Patch):
        received.append((amounts, patches))

    @tasks.task(queue="q")
    def unpacked(*args: *tuple[date, int], **kwargs: Unpack[Extras]):
        received.append((args, kwargs))

    @tasks.task(queue="q")
    def forwarding(*args: P.args, **kwargs: P.kwargs):
        received.append((args, kwargs))

    typed.enqueue(Decimal(1), first=Patch(name="Anne"))
    unpacked.enqueue(DAY, 1, day=DAY)
    forwarding.enqueue(1, b=2)
    assert_enqueued(client, "q", payload={"*": ["1"], "first": {"name": "Anne"}})
    drain(client, tasks, reraise=True)
    assert received == [
        ((Decimal(1),), {"first": Patch(name="Anne")}),
        ((DAY, 1), {"day": DAY}),
        ((1,), {"b": 2}),
    ]
    for message, args, kwargs in [
        ("argument amounts.1: ", (Decimal(1), "2"), {}),
        ("argument second: ", (), {"second": 1}),
        (r"unexpected keyword argument '\*'", (), {"*": [Decimal(1)]}),
    ]:
        with pytest.raises(InvalidArgument, match=message):
            typed.prepare(*args, **kwargs)


def test_jobs_from_other_producers_and_earlier_signatures(client, tasks):
    received = []

    @tasks.task(queue="q")
    def both(a, b=2, *args, **kwargs):
        received.append((a, b, args, kwargs))

    @tasks.task(queue="q")
    def keywords(**kwargs): ...

    for name, payload, outcome in [
        ("both", {"a": 1, "removed": 3}, "acked"),
        ("both", {"a": 1, "*": [3]}, "acked"),
        ("both", {"*": [3]}, "dead"),
        ("both", {"a": 1, "*": "text"}, "dead"),
        ("keywords", {"*": [3]}, "dead"),
    ]:
        client.enqueue("q", payload, headers={"task": name})
        assert [run.outcome for run in drain(client, tasks).runs] == [outcome], payload
    assert received == [(1, 2, (), {"removed": 3}), (1, 2, (3,), {})]


def test_collections_arrive_as_instances_of_their_annotations(client, tasks):
    patch = Patch(name="Anne")
    cases = [
        *(
            (kind[date], value, [DAY])
            for kind in (abc.Iterable, typing.Iterable, abc.Collection)
            for value in ([DAY], (DAY,), {DAY}, deque([DAY]), {DAY: 1}.keys(), {1: DAY}.values())
        ),
        (abc.Iterable[date], (one for one in [DAY]), [DAY]),
        (abc.Iterable[int] | None, map(abs, [-1]), [1]),
        (abc.Iterable[int] | abc.Iterable[str], iter(["a"]), ["a"]),
        (abc.Iterable[str] | str, "text", "text"),
        (abc.Iterable[Patch], {1: patch}.values(), [patch]),
        (abc.Iterable, range(2), [0, 1]),
        (typing.Collection, (1, "a"), [1, "a"]),
        (abc.Collection[bytes], {b"\xff"}, [b"\xff"]),
        (abc.Reversible[int], (1, 2), [1, 2]),
        (abc.Sequence[date], (DAY,), [DAY]),
        (abc.Set[int] | tuple[int, ...], frozenset({1}), frozenset({1})),
        (abc.MutableSequence[int], deque([1]), [1]),
        (abc.Set[date], {DAY}, frozenset({DAY})),
        (abc.Set[int], {1: 2}.keys(), frozenset({1})),
        (abc.MutableSet[int], {1}, {1}),
        (abc.Mapping[int, date], MappingProxyType({1: DAY}), {1: DAY}),
        (abc.MutableMapping[str, Patch], ChainMap({"a": patch}), {"a": patch}),
        (abc.Mapping[str, abc.Iterable[date]], {"a": (DAY,)}, {"a": [DAY]}),
        (Annotated[list[abc.Collection[int]], "rows"], [{1}], [[1]]),
        *((kind, value, value) for kind, value in [(set, {1}), (tuple, (1, "a")), (dict, {})]),
        (tuple[date, ...], (DAY,), (DAY,)),
        (frozenset[date], frozenset({DAY}), frozenset({DAY})),
    ]
    for index, (annotation, value, expected) in enumerate(cases):
        received = []
        job = echo(tasks, annotation, f"echo{index}", received).enqueue(value)
        drain(client, tasks, reraise=True)
        assert describe([*received, job.result(0)]) == describe([expected] * 2), annotation


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (abc.Iterable[str], "text"),
        (abc.Iterable[str], {"key": "value"}),
        (abc.Iterable[int], iter(["1"])),
        (abc.Collection[int], iter([1])),
        (list[abc.Iterable[int]], [iter([1])]),
        (abc.Set[int], [1, 1]),
    ],
)
def test_a_collection_never_loses_items(annotation, value, recwarn):
    with pytest.raises(InvalidArgument, match="argument value"):
        echo(Tasks(Client()), annotation).prepare(value)
    assert not recwarn


def test_an_iterable_result(client, tasks):
    @tasks.task(queue="q")
    def doubled(values: list[Any]) -> abc.Iterable[int]:
        return (one * 2 for one in values)

    right, wrong = doubled.enqueue([1]), doubled.enqueue(["a"])
    assert drain(client, tasks).acked == 2
    assert right.result(0) == [2]
    with pytest.raises(ResultNotKept):
        wrong.result(0)


@pytest.mark.parametrize("annotation", [psycopg.Connection | None, "Missing", "psycopg.missing.X"])
def test_a_decorator_injects_a_parameter_of_any_type(client, conn, tasks, annotation):
    received = []

    def close(day: date, session: annotation = None, copies: int = 1, **kwargs: annotation):
        received.append((day, session, copies))

    task = tasks.task(queue="q")(wraps(close)(lambda **kwargs: close(session=conn, **kwargs)))
    task.enqueue(DAY, copies=2)
    for call in (partial(task.enqueue, DAY, 2), partial(task.enqueue, DAY, session=conn)):
        with pytest.raises(InvalidArgument, match="Omit the argument"):
            call()
    client.enqueue("q", {"day": "2030-01-02", "session": 1}, headers={"task": "close"})
    counts = tasks.worker().run(until_idle=True)
    assert (counts.acked, counts.dead, received) == (1, 0, [(DAY, conn, 2)])
    assert "task close: " in conn.execute("select last_error from pgq_sql.jobs").fetchone()[0]


@pytest.mark.parametrize("annotation", [psycopg.Connection, "Missing"])
def test_an_error_suggests_a_default_for_an_injected_parameter(annotation):
    def close(session: annotation): ...

    with pytest.raises(TypeError, match="give session a default"):
        Tasks(Client()).task()(close).prepare()


def test_an_optional_parameter_may_name_a_class_that_is_defined_after_the_first_call():
    module = {"tasks": Tasks(Client())}
    exec("@tasks.task()\ndef bill(day: 'Day | None' = None): ...\nbill.prepare()", module)
    with pytest.raises(InvalidArgument, match="TYPE_CHECKING"):
        module["bill"].prepare(DAY)
    module["Day"] = date
    assert module["bill"].prepare(DAY).payload == {"day": "2030-01-02"}


@pytest.mark.parametrize(
    ("option", "wrong", "right"),
    [
        ("retry_backoff", [True, 30, "expo"], ["fixed", None]),
        ("retry_jitter", [True, (0, 11), (2, 1)], [(0, 10), [1, 1]]),
        ("retry_delay", [60, -HOUR], [timedelta(0)]),
        ("retry_for", [60, timedelta(0)], [HOUR]),
        ("retry_factor", ["2", 0.5, 1001], [1, 1000]),
        ("max_attempts", [0, "3"], [1]),
        ("priority", ["high", 32768, -32769], [32767, -32768]),
        ("keep_done", [True], [HOUR]),
        ("run_at", [datetime(2030, 1, 2)], [datetime(2030, 1, 2, tzinfo=UTC)]),
        ("queue", [5, "", "two words"], ["q"]),
        ("headers", [], [{"a": 1}]),
        ("depends_on", [], [[]]),
    ],
)
def test_an_enqueue_rejects_an_invalid_option_of_the_task(client, option, wrong, right):
    def define(value):
        return Tasks(client).task("f", **{"queue": "q", option: value})(lambda: None)

    for value in wrong:
        task = define(value)
        with pytest.raises((TypeError, PgqError, psycopg.DataError)):
            task.enqueue()
    for value in right:
        assert define(value).enqueue().outcome == "inserted"


def test_an_enqueue_rejects_retry_for_if_no_retry_is_allowed(client):
    task = Tasks(client).task("f", queue="q", retry_for=HOUR, max_attempts=1)(lambda: None)
    with pytest.raises(InvalidArgument, match="contradicts"):
        task.enqueue()


def test_no_queue_means_the_default(client, tasks):
    plain = tasks.task("plain", queue=None)(lambda: None)
    routed = tasks.task("routed", queue="q")(lambda: None).using(queue="other").using(queue=None)
    assert tasks.create_queues() == ["default"]
    assert [client.get_job(one.enqueue().job_id).queue for one in (plain, routed)] == [
        "default",
        "q",
    ]
    assert drain(client, tasks).acked == 2


@pytest.mark.parametrize("value", [UUID(int=1), DAY, Decimal(1), b"a", {"day": DAY}])
def test_an_error_asks_for_a_missing_annotation(value):
    task = Tasks(Client()).task("f")(lambda order=None, *rest, **more: [order, rest, more])
    for name, call in {
        "order": partial(task.prepare, value),
        "rest": partial(task.prepare, 1, value),
        "more": partial(task.prepare, other=value),
    }.items():
        with pytest.raises(InvalidArgument) as caught:
            call()
        assert str(caught.value).endswith(f"; annotate parameter {name} with its type")


def test_an_error_names_both_modules_of_a_duplicate():
    tasks, source = Tasks(Client()), "@tasks.task()\ndef send(): ..."
    exec(source, {"tasks": tasks, "__name__": "shop.tasks"})
    with pytest.raises(InvalidArgument, match=r"(?s)module shop\.tasks.*module blog\.tasks.*name="):
        exec(source, {"tasks": tasks, "__name__": "blog.tasks"})
