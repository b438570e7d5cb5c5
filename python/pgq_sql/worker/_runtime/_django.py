"""Manages Django's connections around a handler call, as Django does around a request.

Django keeps one connection per thread and never reopens a broken one by itself. This module does
not import Django, and does nothing unless the application has imported and configured it.
"""

from __future__ import annotations

import asyncio
import inspect
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import AsyncExitStack, ExitStack, contextmanager
from contextvars import ContextVar
from typing import Any

from ._log import log

_LARGEST_POOL = 32
"""The size up to which a pool grows. An `AsyncWorker` could otherwise fill a default server."""
_POOL_TIMEOUT = 3600.0

in_test = ContextVar("pgq_sql.django_test", default=False)
"""Whether the handler's ORM calls must run in the thread that has a test's open transaction."""
_callers_blocks: ContextVar[Mapping[object, int]] = ContextVar("pgq_sql.django_blocks")
"""The number of atomic blocks that each connection had open when the handler began."""


def call(function: Callable[..., Any], *arguments: object) -> Any:
    """Call a function, and close this thread's broken and expired connections before and after."""
    _for_each_connection(_refresh)
    try:
        return function(*arguments)
    finally:
        _for_each_connection(_refresh)


async def call_async(
    function: Callable[..., Any], *arguments: object, returned: Callable[[], None] = lambda: None
) -> Any:
    """Call a function and await its result. Its ORM calls get their own thread and connections.

    `returned` is called when the function ends, before closing its connections yields to the loop.
    """
    if _connections() is None:
        try:
            result = function(*arguments)
            return await result if inspect.isawaitable(result) else result
        finally:
            returned()
    # Django has imported asgiref. Without this context, all handlers would share one thread for
    # ORM calls, and one handler would close the connection that another is using.
    asgiref = sys.modules["asgiref.sync"]
    loop = asyncio.get_running_loop()
    errors = []
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(asgiref.ThreadSensitiveContext())
        try:
            result = function(*arguments)
            result = await result if inspect.isawaitable(result) else result
        except BaseException as error:
            if loop.is_closed():
                # The garbage collector is closing this coroutine, and may have interrupted a thread
                # that holds the lock with which executors accept work. Skip all clean-up.
                stack.pop_all()
                raise
            # In a finally clause, asgiref would inspect the exception and extend its traceback.
            errors.append(error)
        returned()
        await asgiref.sync_to_async(close_connections)()
    if errors:
        raise errors.pop()
    return result


@contextmanager
def pools_for(concurrency: int) -> Iterator[None]:
    """Keep handlers from failing because Django's pools are smaller than the worker.

    A pool whose size is not configured grows, with one more connection for a lifespan. Handlers
    wait for the connections of any other pool, unless its timeout is configured.
    """
    with ExitStack() as stack:
        for alias, pool, configured in _pools():
            if not configured & {"min_size", "max_size"}:
                pool.resize(pool.min_size, max(pool.max_size, min(concurrency + 1, _LARGEST_POOL)))
            if pool.max_size >= concurrency:
                continue
            log.warning(
                "the pool of Django's database %r has %d connections, but the worker's concurrency"
                " is %d; handlers will wait for them unless you raise its max_size",
                *(alias, pool.max_size, concurrency),
            )
            if "timeout" not in configured and pool.timeout < _POOL_TIMEOUT:
                stack.callback(setattr, pool, "timeout", pool.timeout)
                pool.timeout = _POOL_TIMEOUT
        yield


def _pools() -> Iterator[tuple[str, Any, set[str]]]:
    connections = _connections()
    for alias, entry in connections.settings.items() if connections else ():
        options = entry["OPTIONS"].get("pool")
        if (
            options
            and (pool := getattr(connections[alias], "pool", None))
            and hasattr(pool, "resize")
        ):
            yield alias, pool, set() if options is True else set(options)


def note_callers_blocks() -> None:
    """Record the atomic blocks around a handler that runs in its caller's thread, as in a test."""
    _callers_blocks.set({one: len(one.atomic_blocks) for one in _initialized()})


def in_atomic_blocks() -> list[Any]:
    """Return the connections of this thread on which the handler has an atomic block open."""
    outer = _callers_blocks.get({})
    return [one for one in _initialized() if len(one.atomic_blocks) > outer.get(one, 0)]


def _initialized() -> list[Any]:
    connections = _connections()
    return [] if connections is None else list(connections.all(initialized_only=True))


def close_connections() -> None:
    """Close the connections of this thread, which is about to end."""
    _for_each_connection(lambda connection: connection.close())


def _refresh(connection: Any) -> None:
    connection.queries_log.clear()
    connection.close_if_unusable_or_obsolete()


def _connections() -> Any:
    # The attribute is missing while another thread is importing the module.
    found = getattr(sys.modules.get("django.db"), "connections", None)
    return found if found is not None and sys.modules["django.conf"].settings.configured else None


def _for_each_connection(action: Callable[[Any], None]) -> None:
    if (connections := _connections()) is None:
        return
    # A failure here must not replace the handler's result or exception.
    try:
        for connection in connections.all(initialized_only=True):
            action(connection)
    except Exception as error:
        log.warning("could not close Django's connections: %s", error)
