"""The asyncio versions of the assertions, for a test whose transaction is async."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any, TypedDict, TypeVar, Unpack

from .._db._caller_transaction import AsyncJoinable, Joinable
from .._text._warnings import remembering_caller
from ..client import AsyncClient, Client
from ..client._internal import blocking_client
from ..models import JobState
from ..words import State
from ._asserts import assert_enqueued, assert_not_enqueued, default_connections, enqueued
from ._transactions import async_find

if TYPE_CHECKING:
    from ..tasks import Call, Task

T = TypeVar("T")


class Filters(TypedDict, total=False):
    """The keywords of `enqueued`."""

    task: Task[..., Any, Any] | Call | str | None
    payload: object
    payload_has: object
    state: State | None
    conn: Joinable | AsyncJoinable | None


async def async_enqueued(
    client: AsyncClient | Client, queue: str | None = None, **filters: Unpack[Filters]
) -> list[JobState]:
    """The asyncio version of `enqueued`. `conn` may be async."""
    return await _call(enqueued, client, queue, {**filters})


async def async_assert_enqueued(
    client: AsyncClient | Client,
    queue: str | None = None,
    *,
    n: int | None = None,
    **filters: Unpack[Filters],
) -> list[JobState]:
    """The asyncio version of `assert_enqueued`. `conn` may be async."""
    __tracebackhide__ = True
    return await _call(assert_enqueued, client, queue, {**filters, "n": n})


async def async_assert_not_enqueued(
    client: AsyncClient | Client, queue: str | None = None, **filters: Unpack[Filters]
) -> None:
    """The asyncio version of `assert_not_enqueued`. `conn` may be async."""
    __tracebackhide__ = True
    await _call(assert_not_enqueued, client, queue, {**filters})


async def _call(
    helper: Callable[..., T],
    client: AsyncClient | Client,
    queue: str | None,
    keywords: dict[str, object],
) -> T:
    __tracebackhide__ = True
    defaults = default_connections(client, keywords.get("task"))
    transaction = await async_find(keywords.pop("conn", None), defaults)
    with nullcontext(client) if isinstance(client, Client) else blocking_client(client) as blocking:
        call = partial(helper, blocking, queue, conn=transaction, **keywords)
        with remembering_caller():
            return await (transaction.run(call) if transaction else asyncio.to_thread(call))
