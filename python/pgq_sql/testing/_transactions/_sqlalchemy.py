"""A test's transaction on a connection or session of SQLAlchemy.

A handler may commit or roll back a session, which ends that session's savepoint and all later ones.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from typing import Any

from sqlalchemy import Connection, event
from sqlalchemy.exc import UnboundExecutionError
from sqlalchemy.orm import Session

from ..._db._records import Texts
from ..._db._session_binds import bind_of, connection_of
from ._base import AsyncTransaction, EndHandler, T, Transaction
from ._callers_session import is_explicit, watch_attributes, watch_transaction


def outer_connection(session: Session) -> Connection | None:
    """Return the connection whose transaction the session joins, as in a rollback after a test."""
    with suppress(UnboundExecutionError):
        if isinstance(bind := bind_of(session), Connection) and bind.in_transaction():
            return bind
    return None


class ConnectionTransaction(Transaction):
    """The transaction of a Connection."""

    def driver_connection(self) -> object:
        return self._connection().connection.driver_connection

    def execute(self, statement: str) -> None:
        self._connection().exec_driver_sql(statement).close()

    def begin_handler(self) -> EndHandler:
        before = self.conn.get_nested_transaction()
        self._savepoint()

        def end(_raised: bool) -> None:
            name = self._handler_savepoints.pop()
            failed, current = self._has_failed(), self.conn.get_nested_transaction()
            if current is before:
                self._release(name, failed)
            elif failed and current is not None:
                current.rollback()

        return end

    def _connection(self) -> Connection:
        return connection_of(self.conn) if isinstance(self.conn, Session) else self.conn


class SessionTransaction(ConnectionTransaction):
    """The transaction of a Session. What a failed handler has not committed is rolled back."""

    def __init__(self, session: Session) -> None:
        # Statements on the outer connection survive a later rollback of the session.
        super().__init__(outer_connection(session) or session)
        self._session = session
        self._outside: object = None
        """The savepoint in which the running handler began."""

    def borrow(self) -> Callable[[], None]:
        return watch_transaction(self._session)

    def begin_handler(self) -> EndHandler:
        session, nested, cleanup = self._session, None, ExitStack()
        is_savepoint = (
            self.conn is not session
            and session.join_transaction_mode == "create_savepoint"
            and not session.in_nested_transaction()
        )
        # `with session.begin():` permits no statement after a commit.
        if is_savepoint and not is_explicit(session.get_transaction()):
            # This only releases a savepoint. A rollback by the handler must not undo the claim.
            session.commit()
            outside = self._connection().get_nested_transaction()
        else:
            outside = connection_of(session).get_nested_transaction()
            nested = session.begin_nested()
            if is_savepoint:
                cleanup.enter_context(self._as_if_committed(outside))
        connection_of(session)  # sends SAVEPOINT
        enclosing, self._outside = self._outside, outside

        def end(raised: bool) -> None:
            self._outside = enclosing
            with cleanup:
                failed = not session.is_active or self._has_failed()
                if nested is not None and session.get_nested_transaction() is not nested:
                    if failed or (is_savepoint and raised):
                        session.rollback()
                    elif is_savepoint and session.in_transaction():
                        session.commit()
                    return
                work = nested or session
                try:
                    (work.rollback if raised or failed else work.commit)()
                except BaseException:
                    work.rollback()
                    raise

        return end

    @contextmanager
    def _as_if_committed(self, savepoint: object) -> Iterator[None]:
        """Keep a handler's rollback from undoing the claim, and expire objects as a commit does."""

        def before_rollback(conn: Connection, name: str, _context: object) -> None:
            if conn.get_nested_transaction() is savepoint:
                self.execute(f"savepoint {name}")  # hides the earlier one of the same name

        def expire() -> None:
            if self._session.expire_on_commit:
                self._session.expire_all()

        expire()
        event.listen(self.conn, "rollback_savepoint", before_rollback)
        try:
            yield
        finally:
            event.remove(self.conn, "rollback_savepoint", before_rollback)
            expire()

    def keep_writes(self) -> None:
        current = self._connection().get_nested_transaction()
        if current is not None and current is not self._outside:
            # Set the session's savepoint again, so that its rollback keeps a step's writes.
            self.execute(f"savepoint {current._savepoint}")


class AsyncSqlAlchemyTransaction(AsyncTransaction):
    """Uses the synchronous object behind an AsyncConnection or AsyncSession."""

    def __init__(self, conn: Any) -> None:
        super().__init__(conn)
        self._sync = (
            SessionTransaction(conn.sync_session)
            if hasattr(conn, "sync_session")
            else ConnectionTransaction(conn.sync_connection)
        )

    def driver_connection(self) -> object:
        return self._driver

    def fetch(self, text: str, values: Texts) -> Sequence[Any]:
        return self._run_sync(partial(self._sync.fetch, text, values))

    def execute(self, statement: str) -> None:
        self._run_sync(partial(self._sync.execute, statement))

    def borrow(self) -> Callable[[], None]:
        if not isinstance(self._sync, SessionTransaction):
            return super().borrow()
        reload, report = watch_attributes(self.conn.sync_session), self._sync.borrow()

        def give_back() -> None:
            try:
                self._run_sync(reload)
            finally:
                self._run_sync(report)

        return give_back

    def begin_handler(self) -> EndHandler:
        # The handler asks for this in the event loop, where `_run_sync` cannot wait.
        self._driver = self._run_sync(self._sync.driver_connection)
        end = self._run_sync(self._sync.begin_handler)
        return lambda raised: self._run_sync(partial(end, raised))

    def keep_writes(self) -> None:
        self._run_sync(self._sync.keep_writes)

    def _run_sync(self, function: Callable[[], T]) -> T:
        result: T = self._in_loop(partial(self.conn.run_sync, lambda _: function()))
        return result
