"""Keeps an enqueue with `autocommit=True` out of later tests and of the development database."""

from __future__ import annotations

import sys
from typing import Any
from weakref import WeakSet

from django.db import connections
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.backends.signals import connection_created
from django.dispatch import receiver

from . import _settings
from ._connections import connection

# A coroutine cannot reach the connection of the test's thread through `connections`.
_opened: WeakSet[Any] = WeakSet()


@receiver(connection_created)
def _remember(connection: BaseDatabaseWrapper, **_: object) -> None:
    if _is_test_run():
        _opened.add(connection)


def autocommit_connection() -> Any:
    """Return Django's connection if the running test must not commit, or else None.

    That connection either rolls the job back after the test, or rejects the query.
    """
    if not _is_test_run():
        return None
    alias = _settings.alias()
    blocked = BaseDatabaseWrapper.ensure_connection.__module__.startswith("pytest_django")
    known = [one for one in (connections[alias], *_opened) if one.alias == alias]
    return connection() if blocked or any(map(_must_not_commit, known)) else None


def _is_test_run() -> bool:
    state = getattr(sys.modules.get("django.test.utils"), "_TestState", None)
    return hasattr(state, "saved_data")


def _must_not_commit(wrapper: Any) -> bool:
    # SimpleTestCase replaces the method with an object that raises an exception.
    forbidden = hasattr(wrapper.cursor, "wrapped")
    return forbidden or any(block._from_testcase for block in wrapper.atomic_blocks)
