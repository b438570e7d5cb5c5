"""Records the default connections of a running task, and the transactions that it must commit."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import ExitStack
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from ._caller_transaction import Current, sqlalchemy_connection, transaction_owner
from ._session_jobs import Jobs, jobs_of

TRANSACTION_ID = b"select id::text from pg_catalog.pg_current_xact_id_if_assigned() id"
"""Returns null if the connection commits each statement, or its transaction has only read."""


@dataclass(slots=True)
class Write:
    """A transaction that has written."""

    owner: Any
    jobs: Jobs = field(default_factory=dict)
    """Its jobs, if it belongs to a session."""
    must_commit: bool = False
    """Whether no rollback by the task can excuse a missing commit."""

    def was_discarded(self) -> bool:
        """Return whether something other than a call of `rollback` may have aborted it."""
        # Only a session has an event that tells a close from a rollback.
        return self.must_commit or getattr(self.owner, "closed", False) or any(self.jobs.values())

    def before_commit(self, connection: Any) -> None:
        """PostgreSQL rolls an aborted transaction back at COMMIT, and reports no error."""
        try:
            connection.connection.cursor().execute("select 1")
        except Exception:
            self.must_commit = True


@dataclass(slots=True, eq=False)
class DefaultWrites:
    """The transactions of one attempt or step."""

    current: Current
    """The function that was passed to `Tasks` as `conn`."""
    may_be_acked: Callable[[], bool]
    transactions: dict[str, Write] = field(default_factory=dict)
    """The transactions by their ids."""
    ack_id: str | None = None
    """The transaction of the job's own ack."""
    listeners: ExitStack = field(default_factory=ExitStack)

    def add(self, transaction_id: str | None, conn: object) -> None:
        if transaction_id is None:
            return
        is_new = transaction_id not in self.transactions
        write = self.transactions.setdefault(transaction_id, Write(transaction_owner(conn)))
        write.jobs = jobs_of(conn)
        if (connection := sqlalchemy_connection(write.owner)) is None:
            # Without events, a rollback looks like the commit of an aborted transaction.
            write.must_commit = True
        elif is_new:
            self._watch(connection, write)

    def _watch(self, connection: Any, write: Write) -> None:
        from sqlalchemy import event

        is_over = False  # the connection's later transactions do not concern `write`

        def on_commit(connection: Any) -> None:
            if not is_over:
                write.before_commit(connection)
            on_end(connection)

        def on_end(_connection: Any) -> None:
            nonlocal is_over
            is_over = True

        for name, listener in ("commit", on_commit), ("rollback", on_end):
            event.listen(connection, name, listener)
            self.listeners.callback(event.remove, connection, name, listener)


default_writes: ContextVar[DefaultWrites | None] = ContextVar("pgq_sql.writes", default=None)
