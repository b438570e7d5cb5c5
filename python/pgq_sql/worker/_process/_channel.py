"""Passes messages and a flag between the worker and a child, with few system calls."""

from __future__ import annotations

import mmap
import os
import pickle
import select
import socket
import struct
import tempfile
from typing import IO, Any

_LENGTH = struct.Struct("Q")
_READ_SIZE = 65536


class Channel:
    """One end of a socket pair that carries pickled tuples.

    `multiprocessing.Connection` creates a pickler or a selector in each call, and reads twice for
    each message. That costs more than a short job.

    Data on the socket `wakeups` ends a wait for a message.
    """

    def __init__(self, end: socket.socket, wakeups: socket.socket | None = None) -> None:
        end.setblocking(True)
        end.set_inheritable(False)
        self._socket, self._wakeups = end, wakeups
        self._unread = bytearray()
        self._poll = select.poll()
        self._poll.register(end, select.POLLIN)
        if wakeups is not None:
            self._poll.register(wakeups, select.POLLIN)

    def send(self, *message: object) -> None:
        """Send a message. Only one thread at a time may call this."""
        data = pickle.dumps(message)
        self._socket.sendall(_LENGTH.pack(len(data)) + data)

    def receive(self, timeout: float | None = None) -> Any:
        """Return the next message, or None after a wakeup or `timeout` seconds without data.

        Raise EOFError if the other end is closed.
        """
        if not self._fill(_LENGTH.size, timeout):
            return None
        end = _LENGTH.size + _LENGTH.unpack_from(self._unread)[0]
        if not self._fill(end, timeout):
            return None
        message = self._unread[_LENGTH.size : end]
        del self._unread[:end]
        return pickle.loads(message)  # noqa: S301

    def close(self) -> None:
        """Close this end."""
        self._socket.close()

    def _fill(self, size: int, timeout: float | None) -> bool:
        """Read until `size` bytes are unread. Return False if a wait ends without data."""
        while len(self._unread) < size:
            if (timeout is not None or self._wakeups) and not self._wait(timeout):
                return False
            data = self._socket.recv(_READ_SIZE)
            if not data:
                raise EOFError
            self._unread += data
        return True

    def _wait(self, timeout: float | None) -> bool:
        """Return whether the socket can be read. In that case, a wakeup stays pending."""
        ready = dict(self._poll.poll(None if timeout is None else max(timeout, 0) * 1000))
        if self._socket.fileno() in ready:
            return True
        if ready and self._wakeups:
            self._wakeups.recv(_READ_SIZE)
        return False


def unnamed_file() -> IO[bytes]:
    """Return an empty file that exists until each process has closed it."""
    try:
        # This needs no writable directory, which a container may lack.
        return os.fdopen(os.memfd_create("pgq"), "r+b")
    except (AttributeError, OSError):
        return tempfile.TemporaryFile()


class SharedFlag:
    """A boolean in shared memory. Setting it wakes no process, and it outlasts a crash."""

    def __init__(self, descriptor: int) -> None:
        self._memory = mmap.mmap(descriptor, 1)

    @staticmethod
    def new_file() -> IO[bytes]:
        """Return a file from whose descriptor each process can create the same flag."""
        file = unnamed_file()
        file.truncate(1)
        return file

    def __bool__(self) -> bool:
        return bool(self._memory[0])

    def set(self, value: bool) -> None:
        """Change the flag in both processes."""
        self._memory[0] = value
