"""Logs a hint when a task fails that eager mode has run before its caller's commit.

The exception stays unchanged, because `pytest.raises(match=...)` would also search a note on it.
"""

from __future__ import annotations

from ..worker import AbandonLease, JobWaiting, Snooze
from ..worker._inline import consists_of
from ._errors import Runaway, Stalled
from ._inline import log
from ._transactions import Transaction

_CAUSE = (
    "A task failed in eager mode while its caller's transaction was open. If the task uses another"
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


class FailureHint:
    """Watches one handler call, from after its savepoint until `close`."""

    def __init__(self, transaction: Transaction) -> None:
        self._transaction = transaction
        self._earlier_uses = transaction.handler_uses
        self.close = transaction.count_handler_uses()

    def log_for(self, error: Exception) -> None:
        """Log the hint, unless the handler has used the caller's connection."""
        transaction = self._transaction
        if transaction.handler_uses > self._earlier_uses or consists_of(error, *_UNRELATED):
            return
        remedy = _SHARE_CONNECTION if transaction.outlasts_commit else _DRAIN_LATER
        log.warning("%s %s", _CAUSE, remedy)
