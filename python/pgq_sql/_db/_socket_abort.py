"""Aborts a connection that another thread is using."""

from __future__ import annotations

import asyncio
import socket
import threading
from contextlib import suppress
from types import TracebackType
from typing import Self

import psycopg

from . import _fork
from ._conninfo import AnyConnection

CANCEL_TIMEOUT = 5.0
"""Timeout of a cancel request, in seconds."""


class AbortableConnection:
    """A context manager that lets other threads abort a connection while it is in use.

    An aborted connection is closed when the context exits.
    """

    __slots__ = ("__weakref__", "_conn", "_descriptor", "_exited", "_lock", "aborted")

    def __init__(self, conn: AnyConnection) -> None:
        self._conn = conn
        self._lock = threading.Lock()
        self._exited = self.aborted = False
        with _fork.lock:
            # A duplicate descriptor is not reused for another socket if the connection is closed.
            self._descriptor = socket.dup(conn.fileno())
            _fork.register(self)

    def reset_in_child(self) -> None:
        """Give up the duplicate socket and the ability to abort the parent's connection."""
        self._lock = threading.Lock()
        self._close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._close()
        if self.aborted:
            # A late cancel request could otherwise affect the connection's next user. Unlike
            # close(), finish() is synchronous for an AsyncConnection too.
            self._conn.pgconn.finish()

    def _close(self) -> None:
        with _fork.lock, self._lock:
            if not self._exited:
                self._exited = True
                socket.close(self._descriptor)

    def abort(self, *, immediately: bool = False) -> None:
        """Abort the connection if it is still in use. Does not block.

        Unless `immediately` is set, a cancel request is sent first, because a backend that is
        waiting for a lock does not notice a closed socket.
        """
        with self._lock:
            if self._exited or self.aborted:
                return
            self.aborted = True
        if immediately:
            self._shut_down()
        else:
            threading.Thread(target=self._cancel_and_shut_down, name="pgq-cut", daemon=True).start()

    def _cancel_and_shut_down(self) -> None:
        self._cancel()
        self._shut_down()

    def _shut_down(self) -> None:
        with self._lock, suppress(OSError):
            if not self._exited:
                borrowed = socket.socket(fileno=self._descriptor)
                try:
                    borrowed.shutdown(socket.SHUT_RDWR)
                finally:
                    borrowed.detach()

    def _cancel(self) -> None:
        if not psycopg.capabilities.has_cancel_safe():
            # Before libpq 17, a cancel request blocks the whole interpreter.
            return
        with suppress(psycopg.Error):
            request = self._conn.cancel_safe(timeout=CANCEL_TIMEOUT)
            if request is not None:  # an AsyncConnection returns a coroutine
                # psycopg does not support the default event loop of Windows.
                with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
                    runner.run(request)
