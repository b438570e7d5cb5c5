"""Lifts the server's default timeouts for the transaction of a long operation."""

from typing import LiteralString

# A value that the connection has set for itself, as with PGOPTIONS, is meant for this operation.
_LIFT: LiteralString = """
    select pg_catalog.set_config(name, '0', true) from pg_catalog.pg_settings
    where source not in ('client', 'session') and name in """

LIFT_DURATION_LIMITS: LiteralString = _LIFT + "('statement_timeout', 'transaction_timeout')"
"""For a transaction that sends its statements without pauses."""

LIFT_SESSION_DURATION_LIMITS: LiteralString = LIFT_DURATION_LIMITS.replace("true", "false")
"""For statements that cannot run in a transaction block. It lasts until the session is reset."""

LIFT_TIMEOUTS: LiteralString = (
    _LIFT + "('statement_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout')"
)
"""For a transaction that also waits for a file or for another server."""
