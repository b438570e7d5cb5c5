"""Limits how many test processes install the schema on one server at the same time.

An installation holds its locks until it commits, and all databases of a server share one lock
table. If that table is full, the installation fails with "out of shared memory".
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any

import psycopg

LOCKS_PER_INSTALLATION = 2000
"""Measured on PostgreSQL 15.20 and 18.6, which also lock what a new object depends on."""

_POLL_SECONDS = 0.1

# The server reserves room for its background processes too, so this is a low estimate.
_LOCK_TABLE_SIZE = """
select current_setting('max_locks_per_transaction')::bigint
  * current_setting('max_connections')::bigint"""

# The limit does not apply to a superuser.
_HAS_CONNECTION_LIMIT = """
select rolconnlimit >= 0 and not rolsuper from pg_roles where rolname = session_user"""

# A pooler in transaction mode would keep a session-level lock after its client has gone.
_TRY_SLOT = "select pg_try_advisory_xact_lock(hashtext('pgq_sql.testing'), %s)"


def count_slots(conn: psycopg.Connection[Any]) -> int:
    """Return how many installations fit into the server's lock table."""
    ((size,),) = conn.execute(_LOCK_TABLE_SIZE)
    return max(1, round(int(size) / LOCKS_PER_INSTALLATION))


@contextmanager
def install_slot(dsn: str) -> Iterator[None]:
    """Wait until the server has room for another installation, and reserve it for the block.

    An advisory lock applies to one database, so all processes must name the same one. A role with
    a connection limit neither waits nor reserves room.
    """
    conn = psycopg.connect(dsn, application_name="pgq_sql.testing", prepare_threshold=None)
    # Closing releases the lock. A commit would fail if the server had ended the idle session.
    with closing(conn):
        if conn.execute(_HAS_CONNECTION_LIMIT).fetchone() == (True,):
            conn.close()  # the migrations may need all of the role's connections
        else:
            _wait_for_slot(conn)
        yield


def _wait_for_slot(conn: psycopg.Connection[Any]) -> None:
    conn.execute("set local idle_in_transaction_session_timeout = 0")
    slots = range(count_slots(conn))
    while not any(conn.execute(_TRY_SLOT, [slot]).fetchone() == (True,) for slot in slots):
        time.sleep(_POLL_SECONDS)
