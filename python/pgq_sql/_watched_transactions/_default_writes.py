"""Records the transactions in which a running task has used its default connection."""

from __future__ import annotations

from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from .._db._caller_transaction import Current, transaction_owner

TRANSACTION_ID = b"select id::text from pg_catalog.pg_current_xact_id_if_assigned() id"
"""Returns null if the connection commits each statement, or its transaction has only read."""


@dataclass(slots=True)
class DefaultWrites:
    """The transactions of one attempt."""

    current: Current
    """The function that was passed to `Tasks` as `conn`."""
    owners: dict[str, Any] = field(default_factory=dict)
    """The session or connection of each transaction id."""
    was_discarded: bool = False
    """Whether SQLAlchemy has discarded jobs, because a session was closed without a commit."""

    def add(self, transaction_id: str | None, conn: object) -> None:
        if transaction_id is not None:
            self.owners[transaction_id] = transaction_owner(conn)


default_writes: ContextVar[DefaultWrites | None] = ContextVar("pgq_sql.writes", default=None)
