"""Lets sync and async jobs share code.

That code is written as coroutines. With a synchronous client they never suspend, so `run_blocking`
completes them without an event loop.
"""

from __future__ import annotations

import inspect
from collections.abc import Coroutine
from typing import Any, TypeVar

T = TypeVar("T")


class Stopped(Exception):
    """Carries the application's StopIteration, which a coroutine would turn into RuntimeError."""


def run_blocking(coroutine: Coroutine[Any, Any, T]) -> T:
    """Return the result of a coroutine that does not suspend."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return stop.value  # type: ignore[no-any-return]
    except Stopped as stopped:
        (error,) = stopped.args
    else:
        error = AssertionError("a synchronous job's coroutine was suspended")
    try:
        raise error
    finally:
        del error  # its traceback refers to this frame


async def resolved(value: Any) -> Any:
    """Return the value, after awaiting it if it is awaitable."""
    return await value if inspect.isawaitable(value) else value
