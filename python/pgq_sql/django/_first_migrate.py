"""Lets other apps enqueue during `migrate`, before the queue's own migrations and receivers run.

The first use of the client installs a missing schema, and an enqueue creates its queue if that is
declared. The schema is not upgraded, because another app's long migration would hold its locks.
Task modules are not imported, because they may need tables that do not exist yet.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import Any

from django.db import connections, transaction

from .._schema import _install
from .._schema._releases import BASE
from ..errors import NotAllowed
from . import _migrating, _settings
from ._connections import client, this_thread
from ._registry import tasks


def begin(using: str, plan: _migrating.Plan = (), **_: Any) -> None:
    """Receive `pre_migrate`."""
    reverses = any(back and isinstance(one, _migrating.Migration) for one, back in plan)
    applies = _migrating.holds_schema(using) and not reverses
    this_thread.before_use = _Preparation(using) if applies else None


def end(**_: Any) -> None:
    """Receive `post_migrate`, before the receivers that do the same work for all tasks."""
    this_thread.before_use = None


class _Preparation:
    """Installs the schema and creates the queues, in the transaction of the running migration."""

    def __init__(self, alias: str) -> None:
        self._connection = connections[alias]
        self._is_installed = False
        self._created: set[str] = set()

    def __call__(self, queue: str | None) -> None:
        this_thread.before_use = None  # the calls below use the client too
        try:
            self._install()
            self._create(queue)
        finally:
            this_thread.before_use = self

    def _install(self) -> None:
        if self._is_installed:
            return
        with transaction.atomic(self._connection.alias), _migrating.runner(self._connection) as run:
            schema = _settings.current().schema
            if _install.reported(run, schema) == BASE:
                _install.apply(run, schema, partial(_install.at_least, _migrating.NEWEST))
        self._is_installed = True

    def _create(self, queue: str | None) -> None:
        if queue is None or queue in self._created:
            return
        if (arguments := tasks._creation_order().get(queue)) is None:
            return
        self._create(arguments.get("dead_letter_queue"))
        with suppress(NotAllowed), transaction.atomic(self._connection.alias):
            for one in tasks._declared_limits():
                client.create_limit(one.name, one.amount, one.per, conn=self._connection)
            client.create_queue(queue, **arguments, conn=self._connection)
        self._created.add(queue)
