"""Which callables can be tasks, and when their annotations are evaluated."""

import sys
from decimal import Decimal
from functools import cache, partial, wraps

import pytest
from pydantic import BaseModel

from pgq_sql import Client, InvalidArgument
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

# Before Python 3.14, only an annotation in quotes may name something that is not defined yet.
QUOTES = ['"', ""] if sys.version_info >= (3, 14) else ['"']

MODULE = """
@tasks.task(queue="q")
def bill(order: {0}Order{0}) -> {0}Order{0}:
    return order
"""


@pytest.mark.parametrize("quote", QUOTES)
def test_an_annotation_may_name_a_later_class(client, quote):
    module = {"tasks": Tasks(client)}
    exec(MODULE.format(quote), module)
    for use in (module["tasks"].worker, module["bill"].prepare):
        with pytest.raises(TypeError, match=r"task bill: .*'Order'.*TYPE_CHECKING"):
            use()

    class Order(BaseModel):
        total: int

    module["Order"] = Order
    module["bill"].enqueue(Order(total=7))
    assert drain(client, module["tasks"], reraise=True).acked == 1


def test_a_model_with_an_undefined_annotation_fails_before_a_job_is_claimed():
    class Order(BaseModel):
        customer: "Customer"  # noqa: F821

    tasks = Tasks(Client())

    @tasks.task()
    def bill(order: Order): ...

    with pytest.raises(TypeError, match="task bill: argument order"):
        tasks.worker()


@pytest.mark.filterwarnings("ignore")
def test_a_method_is_rejected():
    tasks = Tasks(Client())

    class Mailer:
        def send(self, to: str = "everyone"): ...

        def send_all(cls, to: str = "everyone"): ...  # noqa: N805

        @tasks.task()
        def unusual(this, to: str = "everyone"): ...  # noqa: N805

    for method in (Mailer.send, Mailer.send_all, classmethod(Mailer.send_all)):
        with pytest.raises(TypeError, match=r"task send\w* is a method"):
            tasks.task()(method)
    with pytest.raises(TypeError, match="task unusual is a method"):
        Mailer().unusual.enqueue("one customer")


def test_other_callables_get_their_arguments(client):
    tasks, received = Tasks(client), []
    task = partial(tasks.task, queue="q")

    def note(prefix, amount: Decimal):
        received.append((prefix, amount))

    @wraps(note)
    def wrapper(*args, **kwargs):
        note(*args, **kwargs)

    class Account(BaseModel):
        def __call__(self, amount: Decimal):
            note("object", amount)

        def bound(self, amount: Decimal):
            note("bound", amount)

        @classmethod
        def of_class(cls, amount: Decimal):
            note("class", amount)

    class Jobs:
        @staticmethod
        @task()
        def outer(amount: Decimal):
            note("outer", amount)

        @task()
        @staticmethod
        def inner(amount: Decimal):
            note("inner", amount)

        @task()
        def plain(amount: Decimal):  # noqa: N805
            note("plain", amount)

    with pytest.raises(TypeError, match="a partial has no name"):
        task()(partial(note, "partial"))
    by_prefix = {
        "object": task("object")(Account()),
        "bound": task()(Account().bound),
        "class": task()(Account.of_class),
        "partial": task("partial")(partial(note, "partial")),
        "wrapper": task("wrapper")(partial(wrapper, "wrapper")),
        "cached": task("cached")(partial(cache(note), "cached")),
        **{name: getattr(Jobs(), name) for name in ("outer", "inner", "plain")},
    }
    for one in by_prefix.values():
        one.enqueue(Decimal(1))
    drain(client, tasks, reraise=True)
    assert received == [(prefix, Decimal(1)) for prefix in by_prefix]


class Mailer:
    """A resource that does not convert to JSON."""


@pytest.mark.parametrize("annotation", [Mailer, "OnlyForTypeCheckers"])
def test_a_partial_binds_a_resource_by_keyword(client, annotation):
    tasks, received, mailer = Tasks(client), [], Mailer()

    def send(total: Decimal, mailer: annotation, copies: int = 1):
        received.append((total, mailer, copies))

    task = tasks.task("send", queue="q")(partial(send, mailer=mailer, copies=2))
    task.enqueue(Decimal(1))
    task.enqueue(Decimal(2), copies=3)
    with pytest.raises(InvalidArgument, match="unexpected keyword argument 'mailer'"):
        task.enqueue(Decimal(3), mailer=mailer)
    drain(client, tasks, reraise=True)
    assert received == [(1, mailer, 2), (2, mailer, 3)]


@pytest.mark.parametrize("marker", ["Depends", "Security"])
def test_a_fastapi_dependency_is_rejected(marker):
    default, tasks = getattr(pytest.importorskip("fastapi"), marker)(Mailer), Tasks(Client())

    def send(to: str, mailer=default): ...

    with pytest.raises(TypeError, match=r"task send: .* parameter mailer.*lifespan"):
        tasks.task()(send)
    tasks.task("bound")(partial(send, mailer=Mailer()))


def test_using_keeps_its_options_after_a_test_has_restored_a_method(client):
    task = Tasks(client).task("t", queue="q")(lambda: None)
    original = task.enqueue
    task.enqueue = original
    assert client.get_job(task.using(priority=5).enqueue().job_id).priority == 5
