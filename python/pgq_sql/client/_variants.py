"""Pairs of functions that differ between the async client and the generated sync client."""

from __future__ import annotations

import asyncio
import inspect
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import TYPE_CHECKING, Any, TypeAlias, TypeVar, cast

import psycopg

from .._db import _proactor

T = TypeVar("T")

if TYPE_CHECKING:
    PortableConnection: TypeAlias = psycopg.Connection[Any]
else:
    PortableConnection = psycopg.Connection
AsyncPortableConnection: TypeAlias = _proactor.AsyncPortableConnection


def sleep(seconds: float) -> None:
    """Call the current `time.sleep`, which gevent may replace after this module's import."""
    time.sleep(seconds)


async_sleep = asyncio.sleep


def current_caller() -> object:
    """Return a value that identifies the calling thread."""
    return threading.get_ident()


def async_current_caller() -> object:
    """Return a value that identifies the calling task."""
    return id(asyncio.current_task())


def wait_for_future(future: Future[None], seconds: float) -> None:
    """Wait until any thread has completed the future, or until the time has passed."""
    with suppress(TimeoutError):
        future.result(seconds)


async def async_wait_for_future(future: Future[None], seconds: float) -> None:
    """Like `wait_for_future`. A cancellation of the caller does not cancel the future."""
    await asyncio.wait([asyncio.wrap_future(future)], timeout=seconds)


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
