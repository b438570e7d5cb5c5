"""Keeps a forked child from using its parent's sessions of the queue's database.

The clients run on Django's connection, so a call on import opens it before a server forks. With
`CONN_MAX_AGE` or a pool, Django would then let all processes share that session.
"""

from __future__ import annotations

import os
from contextlib import suppress
from typing import Any
from weakref import WeakKeyDictionary

from django.core.exceptions import ImproperlyConfigured
from django.core.signals import request_started
from django.db import connections
from django.db.backends.signals import connection_created
from django.dispatch import receiver

from .._db import _fork
from .._db._inherited_pools import has_threads, may_be_inherited
from .._db._psycopg_private import idle_connections
from . import _settings


class _OpenConnections:
    """Django's connections, each with the id of the process that has last opened it."""

    def __init__(self) -> None:
        self.opened_by: WeakKeyDictionary[Any, int] = WeakKeyDictionary()
        self.must_check_pool = False
        _fork.register(self)

    def reset_in_child(self) -> None:
        # Closing a pool takes its lock, which could block a child that never uses the database.
        self.must_check_pool = True
        with suppress(ImproperlyConfigured):
            self.detach(opened_in_child=False)

    def detach(self, *, opened_in_child: bool) -> None:
        """Make Django connect again, without ending the sessions."""
        for wrapper, pid in self.opened_by.copy().items():
            is_idle = wrapper.connection is not None and not _in_transaction(wrapper)
            is_inherited = opened_in_child or pid != os.getpid()
            if is_idle and is_inherited and wrapper.alias == _settings.alias():
                _fork.detach(wrapper.connection)
                wrapper.connection = None


_open = _OpenConnections()


@receiver(connection_created)
def _record(connection: Any, **_: object) -> None:
    if connection.vendor == "postgresql":
        _open.opened_by[connection] = os.getpid()


@receiver(request_started)
def _before_request(**_: object) -> None:
    """Act before the view, whose enqueue may be part of a transaction that has already begun."""
    # Invalid settings must fail only the requests that use the queue.
    with suppress(ImproperlyConfigured):
        leave_inherited_sessions()


def leave_inherited_sessions() -> None:
    """In a forked child, replace the connections and the pool that the parent has opened."""
    _fork.notice()
    if not _open.must_check_pool:
        return
    own: Any = connections[_settings.alias()]
    if _in_transaction(own):
        return
    with _fork.lock:
        pool = getattr(own, "pool", None)  # Django 5.1 and later
        if _open.must_check_pool and has_threads(pool):
            _leave_pool(own)
        # A connection may have been in a transaction at the fork.
        _open.detach(opened_in_child=False)
        _open.must_check_pool = False


def _leave_pool(own: Any) -> None:
    if not own.pool.closed and may_be_inherited(own.pool):
        _open.detach(opened_in_child=True)  # the child may have borrowed from the pool
        for conn in idle_connections(own.pool):
            _fork.detach(conn)
        # A thread of uWSGI can reuse the identifier of one of the pool's. Python then refuses to
        # join "the current thread", but the pool is already closed by then.
        with suppress(RuntimeError):
            own.pool.close(timeout=0)  # its threads exist only in the parent
        own.close_pool()


def _in_transaction(wrapper: Any) -> bool:
    """Such a connection stays, because a new one would commit each remaining statement."""
    return wrapper.connection is not None and (wrapper.in_atomic_block or not wrapper.autocommit)
