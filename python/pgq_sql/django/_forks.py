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
from .._db._inherited_pools import may_be_inherited
from .._db._psycopg_private import idle_connections
from . import _settings

_opened_by: WeakKeyDictionary[Any, int] = WeakKeyDictionary()
"""The id of the process that has last opened each of Django's connections."""
_checked_in = os.getpid()


@receiver(connection_created)
def _record(connection: Any, **_: object) -> None:
    _opened_by[connection] = os.getpid()


@receiver(request_started)
def _before_request(**_: object) -> None:
    """Act before the view, whose enqueue may be part of a transaction that has already begun."""
    # Invalid settings must fail only the requests that use the queue.
    with suppress(ImproperlyConfigured):
        leave_inherited_sessions()


def leave_inherited_sessions() -> None:
    """Make Django connect again in a forked child, without ending the parent's sessions."""
    global _checked_in
    if _checked_in == os.getpid():
        return
    _fork.notice()
    own: Any = connections[_settings.alias()]
    if own.in_atomic_block:
        return  # another session would commit the rest of the block's statements by themselves
    with _fork.lock:
        if _checked_in != os.getpid() and own.vendor == "postgresql":
            _leave(own)
        _checked_in = os.getpid()


def _leave(own: Any) -> None:
    pool = getattr(own, "pool", None)  # Django 5.1 and later
    has_inherited_pool = pool is not None and not pool.closed and may_be_inherited(pool)
    for wrapper, pid in _opened_by.copy().items():
        is_open = wrapper.alias == own.alias and wrapper.connection is not None
        if is_open and (pid != os.getpid() or has_inherited_pool):
            _fork.detach(wrapper.connection)
            wrapper.connection = None
    if has_inherited_pool:
        for conn in idle_connections(own.pool):
            _fork.detach(conn)
        own.pool.close(timeout=0)  # its threads exist only in the parent
        own.close_pool()
