"""Records the transactions in which a running task has used its default connection."""

from __future__ import annotations

from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from ._caller_transaction import Current, transaction_owner
from ._session_jobs import Jobs, jobs_of

TRANSACTION_ID = b"select id::text from pg_catalog.pg_current_xact_id_if_assigned() id"
"""Returns null if the connection commits each statement, or its transaction has only read."""


@dataclass(slots=True)
class DefaultWrites:
    """The transactions of one attempt."""

    current: Current
    """The function that was passed to `Tasks` as `conn`."""
    owners: dict[str, Any] = field(default_factory=dict)
    """The session or connection of each transaction id."""
    jobs: dict[str, Jobs] = field(default_factory=dict)
    """The jobs of each transaction id, if it belongs to a session."""

    def add(self, transaction_id: str | None, conn: object) -> None:
        if transaction_id is not None:
            self.owners[transaction_id] = transaction_owner(conn)
            self.jobs[transaction_id] = jobs_of(conn)

    def was_discarded(self, transaction_id: str) -> bool:
        """Return whether a close, and not a call of `rollback`, may have aborted a transaction."""
        # Only a session has an event that tells them apart.
        is_closed = getattr(self.owners[transaction_id], "closed", False)
        return is_closed or any(self.jobs[transaction_id].values())


default_writes: ContextVar[DefaultWrites | None] = ContextVar("pgq_sql.writes", default=None)
