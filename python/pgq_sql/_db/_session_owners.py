"""Finds the SQLAlchemy session that has begun the transaction of a Connection.

A Connection does not refer to its session, and neither says which of them began the transaction.
Two listeners on the class Session record both facts, in weak references.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from functools import cache
from typing import Any
from weakref import WeakKeyDictionary, ref

from ._session_binds import listed_binds

_first_session: WeakKeyDictionary[Any, ref[Any]] = WeakKeyDictionary()
"""The first session that has used each transaction of a Connection."""
_found_idle_by: WeakKeyDictionary[Any, ref[Any]] = WeakKeyDictionary()
"""The latest transaction of a session that has started while each Connection was in none."""


def observe_sessions() -> None:
    """Observe the transactions that sessions begin from now on, if the application has the ORM."""
    if "sqlalchemy.orm" in sys.modules:
        _listen()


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
                if isinstance(bind, Connection) and not bind.in_transaction():
                    _found_idle_by[bind] = ref(transaction)

    def connected(session: Any, _transaction: Any, connection: Any) -> None:
        if (transaction := connection.get_transaction()) is not None:
            _first_session.setdefault(transaction, ref(session))

    listen(Session, "after_transaction_create", created)
    listen(Session, "after_begin", connected)


def _configured_binds(session: Any) -> set[Any]:
    return {session.bind, *listed_binds(session)}
