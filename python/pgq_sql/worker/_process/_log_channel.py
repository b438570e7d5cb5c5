"""Carries a child's log records to the parent, and wakes neither process for most of them.

A record that needs no answer goes into a socket, the *spool*, where it outlasts the child's kill.
The parent's thread waits on another socket, for the child's requests. It reads the spool before it
answers one, and every `INTERVAL`. No other thread runs a log handler, which may hang.
"""

from __future__ import annotations

import itertools
import logging
import pickle
import select
import socket
import threading
from collections.abc import Callable
from contextlib import closing, suppress
from typing import Any

from ..._loggers import report_error
from .._runtime._interruption import uninterrupted
from ._channel import Channel

INTERVAL = 0.05
"""Seconds for which a record may stay in the spool."""
SPOOL_SIZE = 32_768
"""The bytes after which the child waits for the parent. They fit into a socket's buffer."""

_CHILD_RECORD = logging.LogRecord("", 0, __file__, 0, "a record of a child process", (), None)


class LogServer:
    """The parent's end. It passes records to `emit`, and runs the functions of requests."""

    def __init__(
        self, requests: socket.socket, spool: socket.socket, emit: Callable[..., None]
    ) -> None:
        self._emit = emit
        self.progress = 0
        """The number of functions that have returned."""
        self._requests, self._spool = Channel(requests), Channel(spool)
        self._both = select.poll()
        for end in requests, spool:
            self._both.register(end, select.POLLIN)

    def serve(self) -> None:
        """Return when the child has ended and its spool is empty."""
        with closing(self._requests), closing(self._spool):
            with suppress(EOFError, OSError):
                while True:
                    request, progress = self._requests.receive(INTERVAL), self.progress
                    self._empty_spool()
                    if request:
                        number, function, arguments = request
                        self._requests.send(number, function and self._run(function, arguments))
                    elif self.progress == progress:
                        self._both.poll()  # a child that does not log needs no timer
            self._empty_spool()

    def _empty_spool(self) -> None:
        with suppress(EOFError, OSError):
            while message := self._spool.receive(0):
                self._run(self._emit, message)

    def _run(self, function: Callable[..., object], arguments: tuple[object, ...]) -> object:
        try:
            return function(*arguments)
        except Exception:
            report_error(_CHILD_RECORD)
            return None
        finally:
            self.progress += 1


class LogClient:
    """The child's end. Any thread can use it."""

    def __init__(self, requests: Channel, spool: Channel) -> None:
        self.spooled = 0
        """The bytes that the parent may not have read."""
        self._requests, self._spool = requests, spool
        self._lock = threading.Lock()
        self._numbers = itertools.count()

    def spool(self, *arguments: object) -> bool:
        """Leave the arguments for the parent's `emit`. Return False if there is no room."""
        data = pickle.dumps(arguments)
        with uninterrupted, self._lock:
            if self.spooled + len(data) > SPOOL_SIZE:
                return False
            self.spooled += len(data)
            with suppress(OSError):  # the parent has ended
                self._spool.send_pickled(data)
        return True

    def request(self, function: Callable[..., object] | None, *arguments: object) -> Any:
        """Let the parent empty the spool and call any function. Return None if it has ended."""
        with uninterrupted, self._lock, suppress(EOFError, OSError):
            self._requests.send(number := next(self._numbers), function, arguments)
            # A signal handler's exception may have left an earlier result unread.
            while (answer := self._requests.receive())[0] != number:
                pass
            self.spooled = 0
            return answer[1]
        return None
