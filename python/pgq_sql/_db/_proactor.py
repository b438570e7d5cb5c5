"""Lets async connections work under the default event loop of Windows.

psycopg waits for its socket with `loop.add_reader`, which the proactor loop lacks. Under that loop,
the waiting methods of a connection therefore run in a selector loop in another thread.
"""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, Self, TypeVar

import psycopg

from ..errors import InvalidState
from . import _fork
from ._conninfo import AsyncPool, discard

T = TypeVar("T")

_loops: dict[int, asyncio.AbstractEventLoop] = {}
"""The selector loop of each process id. It runs no handlers, so nothing blocks it."""


class AsyncPortableConnection(psycopg.AsyncConnection[Any]):
    """An async connection that works under every event loop."""

    @classmethod
    async def connect(cls, conninfo: str = "", **options: Any) -> Self:
        return await _portable(super().connect(conninfo, **options), discard)

    def wait(self, *arguments: Any, **options: Any) -> Coroutine[Any, Any, Any]:
        # Every statement calls this, and a second coroutine would be slower.
        return _portable(super().wait(*arguments, **options))

    async def cancel_safe(self, **options: Any) -> None:
        await _portable(super().cancel_safe(**options))


def check_loop_for(pool: AsyncPool) -> None:
    """Raise an error if a caller's pool cannot connect under the running loop.

    The pool itself would retry until its timeout.
    """
    if _is_proactor() and _connects_as_psycopg(pool.connection_class):
        raise InvalidState(
            "psycopg's AsyncConnectionPool does not work under the default event loop of Windows",
            hint="Give AsyncClient a connection string instead of the pool. To keep the pool, use"
            " asyncio.Runner(loop_factory=asyncio.SelectorEventLoop).run(main()), or start uvicorn"
            " with --loop asyncio:SelectorEventLoop.",
        )


def _connects_as_psycopg(kind: Any) -> bool:
    return getattr(kind.connect, "__module__", "").partition(".")[0] == "psycopg"


def _is_proactor() -> bool:
    return type(asyncio.get_running_loop()).add_reader is asyncio.AbstractEventLoop.add_reader


def _portable(
    coroutine: Coroutine[Any, Any, T], drop: Callable[[T], object] = id
) -> Coroutine[Any, Any, T]:
    return _in_selector_loop(coroutine, drop) if _is_proactor() else coroutine


async def _in_selector_loop(coroutine: Coroutine[Any, Any, T], drop: Callable[[T], object]) -> T:
    """Await a coroutine in the selector loop. `drop` gets a result that a cancellation overtook.

    A cancelled caller waits until the coroutine has ended, because psycopg first cancels the
    statement, and because two threads must not use a connection at once.
    """
    loop = _selector_loop()
    started: Future[asyncio.Task[T]] = Future()
    ended: Future[object] = Future()

    def start() -> None:
        started.set_result(task := loop.create_task(coroutine))
        task.add_done_callback(ended.set_result)

    loop.call_soon_threadsafe(start)
    waiter = asyncio.wrap_future(ended)
    interruption: BaseException | None = None
    while not waiter.done():
        try:
            await asyncio.wait([waiter])
        except BaseException as error:
            loop.call_soon_threadsafe(lambda: started.result().cancel())
            if isinstance(error, GeneratorExit):
                raise
            interruption = error
    if interruption is None:
        return started.result().result()
    with suppress(Exception, asyncio.CancelledError):
        drop(started.result().result())
    raise interruption


def _selector_loop() -> asyncio.AbstractEventLoop:
    with _fork.lock:
        if (loop := _loops.get(os.getpid())) is None:
            loop = asyncio.SelectorEventLoop()
            threading.Thread(target=loop.run_forever, name="pgq-sockets", daemon=True).start()
            _loops[os.getpid()] = loop
        return loop
