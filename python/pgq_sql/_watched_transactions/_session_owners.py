"""Finds the SQLAlchemy session that has begun the transaction of a Connection.

A Connection does not refer to its session, and neither says which of them began the transaction.
Two listeners on the class Session record both facts, in weak references.
"""

from __future__ import annotations

import asyncio
import sys
import threading
from contextlib import suppress
from functools import cache
from typing import Any
from weakref import WeakKeyDictionary, WeakSet, ref

from .._db._session_binds import listed_binds

_first_session: WeakKeyDictionary[Any, ref[Any]] = WeakKeyDictionary()
"""The first session that has used each transaction of a Connection."""
_found_idle_by: WeakKeyDictionary[Any, ref[Any]] = WeakKeyDictionary()
"""The latest transaction of a session that has started while each Connection was in none."""
_has_joined: WeakSet[Any] = WeakSet()
"""The sessions that have started while a Connection of theirs was in a transaction."""
_busy_loops: WeakSet[asyncio.AbstractEventLoop] = WeakSet()
"""The event loops that have been seen with several tasks while sessions had listeners."""


def observe_sessions() -> None:
    """Observe the transactions that sessions begin from now on, if the application has the ORM."""
    # A program may use SQLAlchemy 1.4, which lacks this name, without passing its sessions.
    is_supported = "sqlalchemy.orm" in sys.modules and hasattr(
        sys.modules["sqlalchemy"], "Connection"
    )
    # A new listener fails the transaction of any thread or task that is running the application's
    # own listener of that event. Missing a warning does less harm.
    if is_supported and _disturbs_no_listener():
        _listen()


def _disturbs_no_listener() -> bool:
    if threading.active_count() > 1:
        return False
    try:
        loop = asyncio.get_running_loop()
    except RuntimeError:
        return True
    # Listing the tasks of a busy loop takes too long to repeat for each enqueue.
    if loop in _busy_loops:
        return False
    # Unlike a thread, a task can be suspended during an event only within a listener.
    if len(asyncio.all_tasks()) > 1 and _may_have_listeners(sys.modules["sqlalchemy.orm"].Session):
        _busy_loops.add(loop)
        return False
    return True


def _may_have_listeners(session_class: type[Any]) -> bool:
    """Return False if neither the class nor a subclass has a listener for `_listen`'s events."""
    try:
        # Only an instance lists the listeners, and a subclass's constructor may need arguments.
        events = object.__new__(session_class).dispatch
        if events.after_transaction_create or events.after_begin:
            return True
    except (AttributeError, TypeError):  # SQLAlchemy has changed, or the class is abstract
        return True
    return any(map(_may_have_listeners, session_class.__subclasses__()))


def owner_of(connection: Any) -> Any:
    """Return the open session that has begun the connection's transaction, or None."""
    transaction = connection.get_transaction()
    first = None if transaction is None else _first_session.get(transaction)
    session = first() if first else None
    if session is None or not session.in_transaction():
        return None
    return session if owns_transaction(session, connection) else None


def owns_transaction(session: Any, connection: Any) -> bool:
    """Return whether the session has begun the connection's transaction, instead of joining it."""
    binds = _configured_binds(session)
    # An overridden get_bind may return a fixture's connection, or fail without arguments.
    with suppress(Exception):
        binds.add(session.get_bind())
    if connection not in binds:  # the session has taken the connection from an engine
        return True
    # A rollback fixture chooses such a mode, or has been left by the session's own rollback.
    if (
        session.join_transaction_mode in ("create_savepoint", "rollback_only")
        or session in _has_joined
    ):
        return False
    found_by = _found_idle_by.get(connection)
    return found_by is not None and found_by() is session.get_transaction()


@cache
def _listen() -> None:
    from sqlalchemy import Connection
    from sqlalchemy.event import listen
    from sqlalchemy.orm import Session

    def created(session: Any, transaction: Any) -> None:
        if transaction.parent is None:
            for bind in _configured_binds(session):
                if not isinstance(bind, Connection):
                    continue
                if bind.in_transaction():
                    _has_joined.add(session)
                else:
                    _found_idle_by[bind] = ref(transaction)

    def connected(session: Any, _transaction: Any, connection: Any) -> None:
        if (transaction := connection.get_transaction()) is not None:
            _first_session.setdefault(transaction, ref(session))

    listen(Session, "after_transaction_create", created)
    listen(Session, "after_begin", connected)


def _configured_binds(session: Any) -> set[Any]:
    return {session.bind, *listed_binds(session)}


# An application usually imports its models before it starts threads, but may create a client later.
observe_sessions()
