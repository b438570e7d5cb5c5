"""Tasks take and return values that JSON changes in ways that the tasks do not depend on."""

import enum
import json
from collections import OrderedDict, deque, namedtuple
from datetime import timedelta
from decimal import Decimal
from functools import partial
from typing import Any

from pydantic import BaseModel, Field

from pgq_sql import Client
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

Row = namedtuple("Row", "id name")


class Level(enum.StrEnum):
    HIGH = "high"


class Account(BaseModel):
    name: str
    token: str = Field("", exclude=True)
    _visits: int = 0


client = Client(loads=partial(json.loads, parse_float=Decimal))
tasks = Tasks(client)


@tasks.task()
def report(rows, level: Level | str, recent: deque[int], totals: OrderedDict[str, int]) -> str:
    return f"{[name for _, name in rows]} {level} {sum(recent)} {totals['b']}"


@tasks.task()
def double(amount: Any) -> str:
    return str(2 * float(amount))


@tasks.task()
def rename(account: Account) -> Account:
    renamed = Account(name=account.name.title(), token="new")
    renamed._visits = 1
    return renamed


with client:
    client.create_queue("default", keep_done=timedelta(hours=1))
    totals = OrderedDict(b=1, a=2)
    text = report.enqueue([Row(1, "a"), (2, "b")], Level.HIGH, deque([1, 2], maxlen=5), totals)
    doubled = double.enqueue(0.25)
    account = rename.enqueue(Account(name="ada", token="old"))
    assert drain(client, tasks, reraise=True).acked == 3
    assert text.result(0) == "['a', 'b'] high 3 1"
    assert float(doubled.result(0)) == 0.5
    assert account.result(0).name == "Ada"
