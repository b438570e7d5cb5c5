"""Decides when a session can no longer serve, and when a call may be repeated on a new one."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple
from weakref import WeakKeyDictionary

from psycopg import capabilities
from psycopg.errors import InvalidSqlStatementName, ReadOnlySqlTransaction

from ._conninfo import AnyConnection, AsyncPool, Pool, is_alive
from ._psycopg_private import idle_connections

REFUSALS = (ReadOnlySqlTransaction, InvalidSqlStatementName)
"""The errors of a session that is read-only or has lost a prepared statement."""

REPLACE_INTERVAL = 1.0
"""The minimum number of seconds between two replacements of all sessions."""
READ_ONLY_LIFETIME = 60.0
"""Seconds for which a session is used that was read-only from the start, such as a standby's."""


class _FirstUse(NamedTuple):
    generation: int
    read_only: bool
    at: float


_STALE = _FirstUse(-1, read_only=False, at=0.0)


class Sessions:
    """Tracks the sessions that a client and its workers use. It never sees a caller's `conn=`.

    A stale session suggests a switchover, so it starts a new generation, and all earlier sessions
    become stale too. A race between threads can at most replace them once more.
    """

    def __init__(self, pool: Pool | AsyncPool | None) -> None:
        self._pool = pool
        self._first_uses: WeakKeyDictionary[AnyConnection, _FirstUse] = WeakKeyDictionary()
        self._generation = 0
        self._replaced_at = -math.inf
        self.on_replace: set[Callable[[], None]] = set()
        """Called when all sessions have become stale, for the owners of idle ones."""

    def register(self, conn: AnyConnection) -> None:
        """Record the state of a new connection, so that a change can be recognized."""
        self._first_uses[conn] = _FirstUse(self._generation, _is_read_only(conn), time.monotonic())

    def can_serve(self, conn: AnyConnection) -> bool:
        """Return whether an idle connection is open and not stale, without a round trip."""
        return is_alive(conn) and not self.is_stale(conn)

    def is_stale(self, conn: AnyConnection) -> bool:
        """Return whether an open connection must be replaced. An unknown one counts as new."""
        first = self._first_uses.get(conn)
        if first is None:
            self.register(conn)
            return False
        if first.generation != self._generation:
            return True
        if not _is_read_only(conn):
            return False
        if first.read_only:
            return time.monotonic() - first.at >= READ_ONLY_LIFETIME
        self._replace_all()
        return True

    def is_stale_after(self, conn: AnyConnection, refusal: Exception) -> bool:
        """Record one of `REFUSALS`, and return whether the connection must be replaced."""
        if conn.closed:
            return False
        if not self.is_stale(conn):
            self._replace_all()
            if not isinstance(refusal, ReadOnlySqlTransaction):
                self._first_uses[conn] = _STALE
        return self.is_stale(conn)

    def _replace_all(self) -> None:
        now = time.monotonic()
        if now - self._replaced_at < REPLACE_INTERVAL:
            return  # the new sessions were no better, so the server itself is read-only
        self._replaced_at = now
        self._generation += 1
        if self._pool is not None:
            # Those that the client has not borrowed yet would otherwise count as new.
            self._first_uses.update(dict.fromkeys(list(idle_connections(self._pool)), _STALE))
        for callback in list(self.on_replace):
            callback()

    def tries(self) -> Iterator[Try]:
        """Yield a context for a transaction, and a second one if the first suppressed an error."""
        yield (first := Try(self, may_repeat=True))
        if first.refused:
            yield Try(self, may_repeat=False)


def _is_read_only(conn: AnyConnection) -> bool:
    # The server reports a change of either value with its next response.
    status = conn.pgconn.parameter_status
    return b"on" in (status(b"default_transaction_read_only"), status(b"in_hot_standby"))


def may_repeat(error: BaseException | None) -> bool:
    """Return whether a session refused a call, which therefore changed nothing.

    A router passes on a shard's error with RAISE, and other shards may have committed by then.
    Before libpq 17, psycopg may send DEALLOCATE after a call has committed, and raises its error.
    """
    if isinstance(error, InvalidSqlStatementName) and not capabilities.has_send_close_prepared():
        return False
    return isinstance(error, REFUSALS) and error.diag.source_function != "exec_stmt_raise"


class Try:
    """Suppresses a refusal that precedes the application's part of a transaction."""

    def __init__(self, sessions: Sessions, *, may_repeat: bool) -> None:
        self._sessions, self._may_repeat = sessions, may_repeat
        self.refused = False

    def hand_over(self, conn: AnyConnection) -> None:
        """Call this after BEGIN and before the application's code, which must not run twice."""
        if self._may_repeat and self._sessions.is_stale(conn):
            raise ReadOnlySqlTransaction("the session is stale")
        self._may_repeat = False

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        self.refused = self._may_repeat and may_repeat(error)
        return self.refused

    async def __aenter__(self) -> None:
        pass

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        return self.__exit__(kind, error, traceback)
