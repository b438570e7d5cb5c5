"""A tree keeps the result type of its root, and a parent those of its children."""

from decimal import Decimal
from typing import assert_type

from pgq_sql import Client
from pgq_sql.tasks import TaskJob, Tasks, async_current_job, current_job

tasks = Tasks(Client())


@tasks.task()
def price(item: str) -> Decimal:
    return Decimal(len(item))


@tasks.task()
async def stock(item: str) -> int | None:
    return len(item)


@tasks.task()
def total(currency: str) -> str:
    prices = [price.result_of(child) for child in current_job().child_results()]
    assert_type(prices, list[Decimal])
    return f"{sum(prices)} {currency}"


async def accepted() -> None:
    parent = total.using(children=[price.prepare("a"), stock.prepare("a")])
    assert_type(parent.enqueue("EUR"), TaskJob[str])
    assert_type(
        await stock.using(children=[parent.prepare("EUR")]).async_enqueue("a"), TaskJob[int | None]
    )
    first, second = await async_current_job().child_results()
    assert_type(price.result_of(first), Decimal)
    assert_type(stock.result_of(second), int | None)


def rejected() -> None:
    total.using(children=[price])  # type: ignore[list-item]
    total.using(children=price.prepare("a"))  # type: ignore[arg-type]
    total.using(children=[price.prepare(1)])  # type: ignore[arg-type]
    total.using(children=[]).enqueue()  # type: ignore[call-arg]
    price.result_of(1)  # type: ignore[arg-type]
    price.result_of(current_job().child_results()[0]).upper()  # type: ignore[attr-defined]
