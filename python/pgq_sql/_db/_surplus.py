"""Closes the idle connections that a pool no longer needs."""

from __future__ import annotations

import queue
import threading
import time
from contextlib import suppress
from typing import Generic, TypeVar

from ._conninfo import AnyConnection, discard

C = TypeVar("C", bound=AnyConnection)

MAX_IDLE = 30.0
"""The seconds without use after which a surplus connection is closed."""
STOP_TIMEOUT = 1.0
"""The wait for the thread. A finalizer that stops it may hold a lock that the thread needs."""


class SurplusCloser(Generic[C]):
    """Closes each connection of `idle`, except the last, after `MAX_IDLE`.

    `idle` has the connections in the order of their return, each after its monotonic time. The pool
    must lend the last one first, so that a few jobs do not keep all of them in use.

    A thread runs only while there is a surplus. A timer of an event loop would not suffice, because
    the loop of a child process stops between calls.
    """

    def __init__(self, idle: list[tuple[float, C]]) -> None:
        self._idle = idle
        self._running = threading.Lock()
        self._thread: threading.Thread | None = None
        self._stopped = False
        # Unlike an Event, this can be used by a finalizer that has interrupted the waiting thread.
        self._wakeups: queue.SimpleQueue[None] = queue.SimpleQueue()

    def start_if_needed(self) -> None:
        """Call this after adding a connection to the list."""
        if len(self._idle) < 2 or self._stopped or not self._running.acquire(blocking=False):
            return
        thread = threading.Thread(target=self._run, name="pgq-surplus", daemon=True)
        try:
            thread.start()
        except RuntimeError:  # the system's thread limit must not fail a committed transaction
            self._running.release()
        else:
            self._thread = thread

    def stop(self) -> None:
        """End the thread, and leave the remaining connections to the pool."""
        self._stopped = True
        self._wakeups.put(None)
        if self._thread is not None and self._thread is not threading.current_thread():
            self._thread.join(STOP_TIMEOUT)

    def _run(self) -> None:
        while not self._stopped and (surplus := self._idle[:-1]):
            returned_at, conn = oldest = surplus[0]
            if (left := returned_at + MAX_IDLE - time.monotonic()) > 0:
                with suppress(queue.Empty):
                    self._wakeups.get(timeout=left)
                continue
            try:
                self._idle.remove(oldest)
            except ValueError:
                continue  # a handler has borrowed it meanwhile
            discard(conn)
        self._running.release()
        self.start_if_needed()  # a connection may have returned just before the release
