"""Follows the transactions of a SQLAlchemy Connection, and warns if one ends by losing its jobs.

A Connection sends the same event for a deliberate rollback and for a close. The state of its
session, or the pool's next event, tells them apart. Garbage collection sends only the pool's event.
SQLAlchemy does not document the order of these changes. The tests check it for 2.0 and 2.1.
"""

from __future__ import annotations

import os
from functools import cache
from typing import Any
from weakref import WeakKeyDictionary, ref

from psycopg.pq import TransactionStatus

from .._db._server_warnings import log
from ._default_writes import default_writes

MAX_NAMED = 10
_INFO_KEY = "pgq_sql.uncommitted"


class Uncommitted:
    """Describes the jobs of a connection's open transaction, separately for each savepoint.

    The pool keeps this object, so a reference to the connection or its session must be weak.
    """

    def __init__(self) -> None:
        self._pid = os.getpid()
        self._two_phases = False
        self._levels: list[set[str]]
        """The first level also stands for the savepoints that are older than the first job."""
        self._rolled_back: set[str]
        """The jobs of the last rollback, until the pool shows whether a close has caused it."""
        self._owner: ref[Any] | None
        self._depth: int
        """The number of savepoints that the session had when the innermost level was current."""
        self._forget()

    def add(self, descriptions: set[str], session: Any) -> None:
        """Add jobs. `session` is the one that has begun the transaction, or None."""
        self._levels[-1] |= descriptions
        if session is not None:
            self._owner = ref(session)
        self._depth = self._session_depth()

    def descriptions(self) -> set[str]:
        return {one for level in self._levels for one in level}

    def listen_to(self, connection: Any) -> None:
        from sqlalchemy.event import listen

        listen(connection, "before_cursor_execute", self._forget_if_ended)
        listen(connection, "savepoint", self._begin_savepoint)
        listen(connection, "release_savepoint", self._release_savepoint)
        listen(connection, "rollback_savepoint", self._roll_back_savepoint)
        listen(connection, "commit", self._forget)
        listen(connection, "rollback", self._roll_back)

    def listen_to_two_phases(self, connection: Any) -> None:
        """Each listener takes time, so only the rare connection that needs these gets them."""
        from sqlalchemy import TwoPhaseTransaction
        from sqlalchemy.event import listen

        if isinstance(connection.get_transaction(), TwoPhaseTransaction) and not self._two_phases:
            self._two_phases = True
            listen(connection, "prepare_twophase", self._forget)
            listen(connection, "commit_twophase", self._forget)
            listen(connection, "rollback_twophase", self._roll_back)

    def returned_to_pool(self, driver_connection: Any, was_closed: bool) -> None:
        if was_closed:
            self._report(self._rolled_back, "connection was closed")
        elif self.descriptions() and not is_idle(driver_connection):
            kind = "connection" if self._owner is None else "session"
            self._report(self.descriptions(), f"{kind} was garbage-collected")
        self._forget()

    def _forget(self, *_: object) -> None:
        self._levels = [set()]
        self._rolled_back = set()
        self._owner = None
        self._depth = 0

    def _forget_if_ended(self, connection: Any, *_: object) -> None:
        """Notice a commit through the driver or in SQL, for which SQLAlchemy sends no event."""
        if not connection.invalidated and is_idle(connection.connection.driver_connection):
            self._forget()

    def _begin_savepoint(self, *_: object) -> None:
        self._levels.append(set())
        self._depth = self._session_depth()

    def _release_savepoint(self, *_: object) -> None:
        self._merge_innermost()
        self._depth = self._session_depth() - 1

    def _roll_back_savepoint(self, *_: object) -> None:
        # A closing session leaves a savepoint before it rolls it back. The jobs are still reported.
        if (depth := self._session_depth()) < self._depth:
            self._merge_innermost()
            self._depth = depth
        else:
            self._levels[-1].clear()
            self._release_savepoint()

    def _merge_innermost(self) -> None:
        if len(self._levels) > 1:
            innermost = self._levels.pop()
            self._levels[-1] |= innermost

    def _roll_back(self, connection: Any, *_: object) -> None:
        self._forget_if_ended(connection)
        lost, session = self.descriptions(), self._session()
        self._forget()
        # A closing session leaves its transaction before it rolls it back. rollback() does not.
        if session is not None and not session.in_transaction():
            self._report(lost, "session was closed")
        else:
            self._rolled_back = lost

    def _session(self) -> Any:
        return self._owner() if self._owner else None

    def _session_depth(self) -> int:
        session, depth = self._session(), 0
        transaction = None if session is None else session.get_nested_transaction()
        while transaction is not None:
            depth += transaction.nested
            transaction = transaction.parent
        return depth

    def _report(self, descriptions: set[str], cause: str) -> None:
        # A forked child has only a copy of a transaction, which its parent may have committed.
        if descriptions and os.getpid() == self._pid:
            if writes := default_writes.get():
                writes.was_discarded = True
            lost = sorted(descriptions)
            log.warning(
                "a SQLAlchemy %s without a commit, which discarded the jobs of %s."
                " Commit after the enqueue, or call rollback() if the jobs must not run",
                cause,
                ", ".join(lost[:MAX_NAMED]) + (" and others" if len(lost) > MAX_NAMED else ""),
            )


_watched: WeakKeyDictionary[object, Uncommitted] = WeakKeyDictionary()


def watch(connection: Any) -> Uncommitted:
    """Return the jobs of a Connection, whose events are followed from the first call on."""
    if (jobs := _watched.get(connection)) is None:
        jobs = _watched[connection] = Uncommitted()
        jobs.listen_to(connection)
        _listen_to_pools()
    jobs.listen_to_two_phases(connection)
    connection.info[_INFO_KEY] = jobs  # a reconnection replaces `info`
    return jobs


def is_idle(driver_connection: Any) -> bool:
    """Return whether the driver reports that no transaction is open. This sends no query."""
    if hasattr(driver_connection, "is_in_transaction"):  # asyncpg
        return not driver_connection.is_closed() and not driver_connection.is_in_transaction()
    info = getattr(driver_connection, "info", None)  # psycopg and psycopg2 have it
    return getattr(info, "transaction_status", None) == TransactionStatus.IDLE


@cache
def _listen_to_pools() -> None:
    from sqlalchemy.event import listen
    from sqlalchemy.pool import Pool

    listen(Pool, "reset", _on_reset)


def _on_reset(_dbapi_connection: object, record: Any, state: Any) -> None:
    jobs = None if record is None else record.info.pop(_INFO_KEY, None)
    if jobs is not None:
        jobs.returned_to_pool(record.driver_connection, was_closed=state.transaction_was_reset)
