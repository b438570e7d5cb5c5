"""What all of a worker's threads need in order to call the database."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import TypeVar

from psycopg.errors import LockNotAvailable

from ..._db._conninfo import Connection
from ..._loggers import SafeLogger
from ...client import Client
from ...client._internal import database_of, read_committed
from ...errors import translated
from .._runtime._call_timeout import CallTimeout
from .._runtime._log import log
from .._runtime._outage import Outage
from .._runtime._timings import Timings
from ._session import OwnSession, Session

T = TypeVar("T")

MIN_LOCK_TIMEOUT = 0.002
"""Seconds to wait for a lock while halving a batch to find its locked jobs."""

# Calling a function to find out would write an error to the server's log.
_CALLABLE = """\
select name from (
  select p.proname::text as name
  from pg_catalog.pg_proc p join pg_catalog.pg_namespace n on n.oid = p.pronamespace
  where n.nspname = %(schema)s::text and p.proname in ('declare_schedules', 'get_result')
    and pg_catalog.has_function_privilege(p.oid, 'execute')
) callable"""


class DatabaseAccess:
    """The worker's client, the timeout of its calls, and what it knows about the database."""

    def __init__(
        self, client: Client, call_timeout: CallTimeout, timings: Timings, log: SafeLogger = log
    ) -> None:
        self.client, self.database = client, database_of(client)
        self.call_timeout, self.watchdog = call_timeout, call_timeout.watchdog
        self.timings, self.log = timings, log
        self.outage = Outage(log, self.watchdog, timings)
        self._long_timeout = CallTimeout(self.watchdog, timings.long_call_timeout)
        self.may_call: set[str] = set()
        """The functions that a worker can do without, and that its role may call."""

    def read_privileges(self, session: Session) -> None:
        """Update `may_call`. Each report does this, so a worker notices a new grant."""
        self.may_call = {name for (name,) in session.select(_CALLABLE, schema=self.client.schema)}

    @contextmanager
    def session(self, timeout: float = math.inf) -> Iterator[Session]:
        """Borrow a connection, on which each call has `timeout` or else the call timeout."""
        with (
            translated(),
            self.database.borrow() as conn,
            self.call_timeout.guard(conn, timeout) as call,
        ):
            yield OwnSession(self.database, conn, call)

    @contextmanager
    def long_session(self) -> Iterator[Session]:
        """Open a further connection, for calls that may take minutes."""
        with translated(), self.database.connect() as conn, self._long_timeout.guard(conn) as call:
            yield OwnSession(self.database, conn, call)

    @contextmanager
    def connection(self) -> Iterator[Connection]:
        """Borrow a connection for the methods of `client`."""
        with self.session() as session:
            assert session.conn is not None
            with read_committed(session.conn):
                yield session.conn


def around_locks(send: Callable[[Sequence[T], float], None], items: Sequence[T]) -> list[T]:
    """Send the items that no other transaction has locked, and return the others.

    `send` receives some of the items and a lock timeout.
    """
    try:
        send(items, MIN_LOCK_TIMEOUT)
    except LockNotAvailable:
        if len(items) == 1:
            return list(items)
        middle = len(items) // 2
        locked = around_locks(send, items[:middle])
        return locked + around_locks(send, items[middle:])
    return []
