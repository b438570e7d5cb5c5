"""Adds a note to the exception of a task that eager mode has run before its caller's commit."""

from __future__ import annotations

from contextlib import suppress

from ..worker import AbandonLease, JobWaiting, Snooze
from ..worker._inline import consists_of
from ._inline import Runaway, Stalled
from ._transactions import Transaction

_CAUSE = (
    "Eager mode ran this task while its caller's transaction was open. If the task uses another"
    " connection or session, it cannot see the caller's uncommitted rows."
)
_DRAIN_LATER = (
    "To run it as a worker would, enqueue within `with eager(False):`, and call drain or"
    " async_drain after the commit."
)
_SHARE_CONNECTION = (
    "The caller's session joins an outer transaction, so its commit does not make them visible."
    " Bind the task's sessions to the same connection."
)

_UNRELATED = (Snooze, AbandonLease, JobWaiting, Runaway, Stalled)
"""The exceptions that are no failure of the task."""


class FailureNote:
    """Watches one handler call, from after its savepoint until `close`."""

    def __init__(self, transaction: Transaction) -> None:
        self._transaction = transaction
        self._earlier_uses = transaction.handler_uses
        self.close = transaction.count_handler_uses()

    def add_to(self, error: Exception) -> None:
        """Add the note, unless the handler has used the caller's connection."""
        transaction = self._transaction
        if transaction.handler_uses > self._earlier_uses or consists_of(error, *_UNRELATED):
            return
        note = f"{_CAUSE}\n{_SHARE_CONNECTION if transaction.outlasts_commit else _DRAIN_LATER}"
        # An immutable exception rejects notes, and must still be the job's error.
        with suppress(Exception):
            # A task may raise the same object in each attempt.
            if note not in getattr(error, "__notes__", ()):
                error.add_note(note)
