"""Pairs of functions that differ between the async client and the generated sync client."""

from __future__ import annotations

import asyncio
import inspect
import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TypeAlias, TypeVar, cast

import psycopg

from .._db import _proactor

T = TypeVar("T")

sleep, async_sleep = time.sleep, asyncio.sleep

if TYPE_CHECKING:
    PortableConnection: TypeAlias = psycopg.Connection[Any]
else:
    PortableConnection = psycopg.Connection
AsyncPortableConnection: TypeAlias = _proactor.AsyncPortableConnection


def check_loop_for(pool: object) -> None:
    """Do nothing, because a sync pool needs no event loop."""


async_check_loop_for = _proactor.check_loop_for


def evaluated(setting: object) -> Any:
    """Return the current value of a pool's setting, which may be a function."""
    return setting() if callable(setting) else setting


async def async_evaluated(setting: object) -> Any:
    """Like `evaluated`, and also accepts a coroutine function."""
    value = evaluated(setting)
    return await value if inspect.isawaitable(value) else value


def shared(create: Callable[[], T]) -> Callable[[], T]:
    """Return a function that returns the same object in every thread."""
    value = create()
    return lambda: value


def async_shared(create: Callable[[], T]) -> Callable[[], T]:
    """Like `shared`, with one object per event loop, because asyncio's locks bind to a loop."""
    local = threading.local()

    def current() -> T:
        loop = asyncio.get_running_loop()
        if getattr(local, "loop", None) is not loop:
            local.loop, local.value = loop, create()
        return cast("T", local.value)

    return current
