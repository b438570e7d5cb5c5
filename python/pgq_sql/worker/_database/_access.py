"""What all of a worker's threads need in order to call the database."""

from __future__ import annotations

import logging
import math
from collections.abc import Iterator
from contextlib import contextmanager

from ..._db._conninfo import Connection
from ...client import Client
from ...client._internal import database_of
from .._runtime._call_timeout import CallTimeout
from .._runtime._log import log
from .._runtime._outage import Outage
from .._runtime._timings import Timings

CALLABLE = b"""\
select pg_catalog.count(distinct p.proname)
from pg_catalog.pg_proc p join pg_catalog.pg_namespace n on n.oid = p.pronamespace
where n.nspname = %(schema)s::text
  and p.proname = any (pg_catalog.string_to_array(%(functions)s::text, ' '))
  and pg_catalog.has_function_privilege(p.oid, 'execute')"""


class DatabaseAccess:
    """The worker's client, the timeout of its calls, and the record of their failures."""

    def __init__(
        self, client: Client, call_timeout: CallTimeout, timings: Timings, log: logging.Logger = log
    ) -> None:
        self.client, self.database = client, database_of(client)
        self.call_timeout, self.watchdog = call_timeout, call_timeout.watchdog
        self.timings, self.log = timings, log
        self.outage = Outage(log, self.watchdog, timings)

    @contextmanager
    def borrow(self, timeout: float = math.inf) -> Iterator[Connection]:
        """Borrow a connection, which is aborted after `timeout` or the call timeout."""
        with self.database.borrow() as conn, self.call_timeout.guard(conn, timeout):
            yield conn

    def can_call(self, conn: Connection, *functions: str) -> bool:
        """Return whether the functions exist and the role may execute them.

        Calling a function to find out would write an error to the server's log.
        """
        values: dict[str, object] = {"schema": self.client.schema, "functions": " ".join(functions)}
        return self.database.run(conn, CALLABLE, values).fetchall() == [(len(functions),)]
