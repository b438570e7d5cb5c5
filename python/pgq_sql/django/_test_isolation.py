"""Keeps an enqueue with `autocommit=True` in a `TestCase` from reaching later tests."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any
from weakref import WeakSet

from django.db import connections
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.backends.signals import connection_created
from django.dispatch import receiver
from django.utils.connection import ConnectionProxy

from .._db import _fork
from . import _settings

# A coroutine cannot reach the connection of the test's thread through `connections`.
_opened: WeakSet[Any] = WeakSet()


@receiver(connection_created)
def _remember(connection: BaseDatabaseWrapper, **_: object) -> None:
    with _fork.lock:
        _opened.add(connection)


def is_test_block(blocks: Sequence[Any]) -> bool:
    """Return whether there are atomic blocks, and a `TestCase` has opened all of them."""
    return bool(blocks) and all(block._from_testcase for block in blocks)


def autocommit_connection() -> Any:
    """Return Django's connection if a test will roll it back, or else None."""
    alias = _settings.alias()
    with _fork.lock:
        opened = [one for one in _opened if one.alias == alias]
    in_test = [one for one in opened if is_test_block(one.atomic_blocks[:1])]
    if not in_test:
        return None
    if connections[alias] in in_test:
        return ConnectionProxy(connections, alias)
    # In another thread or event loop, Django would open a connection that commits.
    return in_test[0].connection
