"""Separates a forked child from its parent's connections and locks.

`os.fork` runs this module's hooks. A server that forks in C, as uWSGI does, runs none of them or
only the child's. Such a child notices the fork by its process id when it first uses a client.
"""

from __future__ import annotations

import os
import socket
import threading
from typing import Protocol
from weakref import WeakSet

from ._conninfo import AnyConnection


class Resettable(Protocol):
    """An object with locks or sockets that a child must not share."""

    def reset_in_child(self) -> None:
        """Replace them. Called in the child before any of its threads uses the object."""


connections: WeakSet[AnyConnection] = WeakSet()
"""The connections that a child detaches from their sessions."""
lock = threading.RLock()
"""Delays forks. Hold it while a socket is open but not reachable from a registered object."""
count = 0
"""The number of times that this process has forked."""
is_child = False
"""Whether this process was forked after the import of the package."""
earlier_threads: list[threading.Thread] = []
"""The threads that Python listed when this child noticed its fork."""

_resettable: WeakSet[Resettable] = WeakSet()
# The process to which the registered objects belong.
_pid = os.getpid()
# The lock of each child. The parent's lock may be held by a thread that the child does not have.
_locks: dict[int, threading.RLock] = {}
# Keeps detached connections from being collected, for which psycopg would issue warnings.
_detached: list[AnyConnection] = []


def register(one: Resettable) -> None:
    """Reset a new object in each child that this process forks later."""
    notice()
    _resettable.add(one)


def notice() -> None:
    """Reset a child whose fork has run no hooks. Call this before using what a child resets."""
    if _pid == os.getpid():
        return
    # The first thread resets the child, and the others wait for it.
    own_lock = _locks.setdefault(os.getpid(), threading.RLock())
    with own_lock:
        if lock is not own_lock:
            _reset(own_lock)


def detach(conn: AnyConnection) -> None:
    """Replace the socket of an inherited connection with one whose peer is closed.

    Closing the connection would end the parent's session. Closing only the descriptor would let
    libpq write to whichever file gets that number next.
    """
    if not conn.closed:
        _detached.append(conn)
        replacement, peer = socket.socketpair()
        with replacement, peer:
            os.dup2(replacement.fileno(), conn.fileno(), inheritable=False)


def _reset(own_lock: threading.RLock) -> None:
    global lock, is_child, earlier_threads, _pid
    lock, is_child, earlier_threads = own_lock, True, threading.enumerate()
    while connections:
        detach(connections.pop())
    for one in list(_resettable):
        one.reset_in_child()
    _pid = os.getpid()


def _before() -> None:
    global count
    notice()
    lock.acquire()
    count += 1


def _in_parent() -> None:
    lock.release()


def _in_child() -> None:
    own_lock = _locks[os.getpid()] = threading.RLock()
    _reset(own_lock)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before, after_in_parent=_in_parent, after_in_child=_in_child)
