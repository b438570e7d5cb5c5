"""Types and helpers of the shared fixtures."""

from __future__ import annotations

from typing import Any, Protocol

import pytest
from psycopg.conninfo import conninfo_to_dict

from support.postgres.servers import Choice, Connection, Server, wait_until

LABEL = pytest.StashKey[str]()
"""The version of the server under test, for the summary."""
CHOICE = pytest.StashKey[Choice]()


class Connect(Protocol):
    """Opens another connection to the test's database; closed when the test ends."""

    def __call__(self, dsn: str | None = None, **options: Any) -> Connection: ...


class AsRole(Protocol):
    """Connects as a new login role that was granted the capabilities."""

    def __call__(self, *capabilities: str) -> Connection: ...


def no_session_left(server: Server, dbname: str, timeout: float = 10) -> None:
    """Fail with a list of the sessions that are still connected to the database."""
    # A closed connection stays listed until its backend exits.
    try:
        wait_until(lambda: not server.sessions(dbname), timeout)
    except AssertionError:
        lines = [
            f"  pid {pid}, {application!r}, {state}: {str(query)[:200]}"
            for pid, application, state, query in server.sessions(dbname)
        ]
        if lines:
            pytest.fail("the test left sessions open:\n" + "\n".join(lines), pytrace=False)


def dbname_of(dsn: str) -> str:
    """Return the database name in a connection string."""
    return str(conninfo_to_dict(dsn)["dbname"])
