"""An argument may not lose a value. A result may lose what its type does not store."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import timedelta
from types import MappingProxyType
from typing import Annotated, Any

import pytest
from pydantic import AfterValidator, BaseModel, Field, SecretStr, with_config
from typing_extensions import TypedDict

from pgq_sql import Client, InvalidArgument, ResultNotKept
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain
from support.integrations.task_values import Parcel, echo

EXTRA = {"order": 1, "note": "hunter2"}


class Order(TypedDict):
    order: int


class NotedOrder(Order):
    note: str


@with_config(extra="allow")
class OpenOrder(TypedDict):
    order: int


class Orders(TypedDict):
    note: str
    orders: list[Order]


@dataclass
class Holder:
    order: Order


class User(BaseModel):
    name: str
    password: str = Field("", exclude=True)
    token: str = Field("", exclude_if=lambda one: one.startswith("hunter"))
    _cache: object

    def cached(self):
        self._cache = "hunter2"
        return self


class Login(BaseModel):
    password: str = Field(exclude=True)


class Account(User):
    key: SecretStr


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (Order, EXTRA),
        (Order | None, EXTRA),
        (Order | dict[str, Any], EXTRA),
        (Orders, {"note": "", "orders": [{"order": 1}, EXTRA]}),
        (dict[int, Order], {1: EXTRA}),
        (Mapping[str, Order], MappingProxyType({"a": EXTRA})),
        (tuple[OpenOrder, Order], (EXTRA, EXTRA)),
        (Holder, Holder(EXTRA)),
    ],
)
def test_a_key_that_a_typed_dict_lacks_is_rejected(annotation, value):
    with pytest.raises(InvalidArgument, match=r"unknown field 'note'|changes a key") as caught:
        echo(Tasks(Client()), annotation).prepare(value)
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize(
    "annotation",
    [OpenOrder, Order | NotedOrder, dict[Annotated[str, AfterValidator(str.upper)], Any]],
)
def test_a_key_that_the_type_keeps_is_stored(annotation):
    assert echo(Tasks(Client()), annotation).prepare(EXTRA).payload == {"value": EXTRA}


def finished_job(client, annotation, function, **options):
    tasks = Tasks(client)
    function.__annotations__["return"] = annotation
    job = tasks.task("work", queue="q", keep_done=timedelta(hours=1), **options)(function).enqueue()
    drain(client, tasks, reraise=True)
    return job


@pytest.mark.parametrize("transactional", [False, True])
def test_a_result_is_stored_without_its_hidden_values(client, transactional):
    users = [User(name="ada", password="hunter2", token="hunter2").cached()]
    function = (lambda _conn: users) if transactional else (lambda: users)
    job = finished_job(client, list[User], function, transactional=transactional)
    assert job.result(0) == [User(name="ada")]
    assert client.wait(job.job_id, 0) == [{"name": "ada"}]


@pytest.mark.parametrize(
    ("annotation", "value", "stored"),
    [(Order, EXTRA, {"order": 1}), (Parcel, Parcel(), {"weight": 1, "fragile": False})],
)
def test_a_result_has_only_the_fields_of_its_type(client, annotation, value, stored):
    assert client.wait(finished_job(client, annotation, lambda: value).job_id, 0) == stored


@pytest.mark.parametrize(
    "value", [Login(password="hunter2"), Account(name="ada", key="hunter2").cached()]
)
def test_a_result_that_cannot_be_restored_is_not_kept(client, value):
    job = finished_job(client, type(value), lambda: value)
    with pytest.raises(ResultNotKept):
        job.result(0)


@pytest.mark.parametrize("user", [User(name="a", password="b"), User(name="a").cached()])
def test_the_result_of_a_step_may_not_lose_a_hidden_value(client, user):
    def work():
        with pytest.raises(InvalidArgument, match="is not stored"):
            current_job().step("load", lambda: user, type=User)
        return True

    assert finished_job(client, bool, work).result(0)
