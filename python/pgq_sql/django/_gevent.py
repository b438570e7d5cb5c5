"""Moves work that would disturb gevent's other greenlets to a native thread.

Under gevent, all requests of a process share one native thread. This module imports gevent only
after the application or its server has patched the standard library.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextvars import ContextVar, copy_context
from typing import TypeVar

T = TypeVar("T")

_has_own_thread = ContextVar("pgq_sql.has_own_thread", default=False)


def shares_thread() -> bool:
    """Return whether gevent may run other requests in the caller's native thread."""
    # The function is missing while another thread is importing the module.
    is_patched = getattr(sys.modules.get("gevent.monkey"), "is_module_patched", None)
    return is_patched is not None and is_patched("select") and not _has_own_thread.get()


def in_native_thread(function: Callable[[], T]) -> T:
    """Return the result of a function that runs in a new native thread, while other greenlets run.

    If the caller is killed or times out, the function continues, and its outcome is dropped.
    """
    import gevent
    from gevent.threadpool import ThreadPool

    results: list[T] = []
    errors: list[BaseException] = []

    def run() -> None:
        _has_own_thread.set(True)
        try:
            results.append(function())
        except BaseException as error:  # gevent would print it, although the caller handles it
            errors.append(error)

    def end_thread() -> None:
        # A lookup of a host name starts a hub in the thread. gevent leaks a hub that has not ended.
        pool.apply(lambda: gevent.get_hub().threadpool.kill())
        pool.apply(gevent.wait)
        pool.kill()

    # Long waits in the hub's own pool would use up the ten threads that also resolve host names.
    pool = ThreadPool(1)
    try:
        pool.spawn(copy_context().run, run).get()
    finally:
        gevent.spawn(end_thread)  # it waits for the thread, which the caller need not do
    if errors:
        raise errors.pop()
    return results.pop()
