"""Lets other apps enqueue during `migrate`, before the queue's own migrations and receivers run.

The first use of the client installs a missing schema and creates the queues that are known by then.
It does not upgrade the schema, whose locks another app's long migration would then hold. Nor does
it import task modules, which may need tables that do not exist yet.
"""

from __future__ import annotations

import threading
from contextlib import suppress
from typing import Any

from django.db import connections, transaction

from .._schema import _install
from .._schema._releases import BASE
from ..errors import NotAllowed
from . import _migrating, _settings


class _State(threading.local):
    created: set[str] | None = None
    """The queues that exist. None unless this thread is running `migrate`."""
    installed = False


state = _State()


def begin(using: str, plan: _migrating.Plan = (), **_: Any) -> None:
    """Receive `pre_migrate`."""
    reverses = any(back and isinstance(one, _migrating.Migration) for one, back in plan)
    state.created = set() if _migrating.holds_schema(using) and not reverses else None
    state.installed = False


def end(**_: Any) -> None:
    """Receive `post_migrate`, before the receivers that do the same work for all tasks."""
    state.created = None


def prepare() -> None:
    """Install the schema and create the queues, in the transaction of the running migration."""
    from ._registry import tasks

    if (created := state.created) is None:
        return
    state.created = None  # the calls below use the client too
    try:
        connection = connections[_settings.alias()]
        if not state.installed:
            with transaction.atomic(connection.alias), _migrating.runner(connection) as run:
                if _install.reported(run, _settings.current().schema) == BASE:
                    _migrating.upgrade(connection, _migrating.NEWEST)
            state.installed = True
        for name, arguments in tasks._creation_order().items():
            if name not in created:
                with suppress(NotAllowed), transaction.atomic(connection.alias):
                    tasks._clients.sync.create_queue(name, **arguments, conn=connection)
                created.add(name)
    finally:
        state.created = created
