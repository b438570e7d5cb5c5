"""The shortcuts of a task's enqueue give the same results and errors as the general code."""

import inspect
from enum import IntEnum, StrEnum
from itertools import combinations
from typing import Annotated

import pytest

from pgq_sql import Client, InvalidArgument
from pgq_sql._values._field import Field
from pgq_sql.tasks import Tasks
from pgq_sql.tasks._codec import Codec

SCALARS = [
    *(None, True, 0, -1, 2**53, 10**30, IntEnum("Number", "ONE").ONE),
    *(0.1, -0.0, 1e23, 5e-324, 0.1 + 0.2, float("nan"), float("inf")),
    *("", "1", "é😀", "a\0", "\ud800", StrEnum("Word", "ONE").ONE, b"a"),
]
VALUES = [
    *SCALARS,
    *([one] for one in SCALARS),
    *({"key": one} for one in SCALARS),
    *({one: 1} for one in SCALARS),
    *([], {}, ("a",), {"pgq_unset": ["a"]}, {"key": ["a", None]}),
]


def outcome(convert, value):
    try:
        return repr(convert(value))
    except InvalidArgument as error:
        return type(error), str(error)


@pytest.mark.parametrize("scalar", [str, int, float, bool])
def test_plain_values_convert_as_through_pydantic(scalar):
    optional = scalar | None
    for kind in (scalar, optional, list[scalar], dict[str, scalar], dict[str, list[optional]]):
        short = Field("x", kind, "argument")
        general = Field("x", Annotated[kind, "no shortcut"], "argument")
        for value in VALUES:
            assert outcome(short.encode, value) == outcome(general.encode, value), (kind, value)
            assert outcome(short.decode, value) == outcome(general.decode, value), (kind, value)


def test_a_prepared_call_keeps_a_copy_of_its_arguments():
    def function(value: dict[str, list[int]]) -> None: ...

    value = {"key": [1]}
    call = Tasks(Client()).task("f")(function).prepare(value)
    value["key"].append(2)
    assert call.payload == {"value": {"key": [1]}}


def test_arguments_bind_as_in_a_call():
    def function(a: int, b: int = 0, *, c: int, d: int = 0) -> None: ...

    task, signature = Tasks(Client()).task("f")(function), inspect.signature(function)
    for args in [(), (1,), (1, 2), (1, 2, 3)]:
        for names in (each for size in range(6) for each in combinations("edcba", size)):
            kwargs = {name: ord(name) for name in names}
            try:
                expected = signature.bind(*args, **kwargs).arguments
            except TypeError as error:
                with pytest.raises(InvalidArgument, match=str(error)):
                    task.prepare(*args, **kwargs)
            else:
                assert list(task.prepare(*args, **kwargs).payload.items()) == [*expected.items()]


def test_a_payload_key_that_a_custom_loads_has_converted_is_invalid():
    def function(a: int = 0) -> None: ...

    with pytest.raises(InvalidArgument, match="task f: "):
        Codec("f", function).decode({1: 1})


def test_a_client_may_change_the_headers_of_one_job(database, client):
    class Stamping(Client):
        def enqueue(self, queue, payload, *, headers, **options):
            headers.setdefault("stamp", payload["value"])
            return super().enqueue(queue, payload, headers=headers, **options)

    def function(value: int) -> None: ...

    with Stamping(database) as stamping:
        task = Tasks(stamping).task("f", queue="q")(function)
        jobs = [task.enqueue(value) for value in (1, 2)]
    assert [client.get_job(job.job_id).headers["stamp"] for job in jobs] == [1, 2]
