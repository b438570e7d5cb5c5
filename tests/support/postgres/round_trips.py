"""A proxy that counts the round trips between clients and PostgreSQL.

    with RoundTrips(dsn) as trips, Client(trips.dsn) as client:
        client.create_queue("q")
        trips.clear()
        client.enqueue("q", 1)
        assert trips.total == 1, str(trips)

It counts the messages that request a response, so the result does not depend on timing. A login
counts as one. For a pipeline with several Sync or Flush messages, the result is an upper bound.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass

from support.postgres.proxy import STARTUP, Link, Proxy

QUERY, SYNC, FLUSH = b"Q", b"S", b"H"


@dataclass(frozen=True)
class Trip:
    """One round trip."""

    connection: int
    """Connections are numbered from 0, in the order of their logins."""
    sql: str
    """The statements executed. It is empty for a login, and if a statement was only prepared."""


class RoundTrips(Proxy):
    """Records the round trips of all connections to `dsn`, the proxy's connection string."""

    def __init__(self, dsn: str) -> None:
        super().__init__(dsn)
        self.seen: list[Trip] = []
        self._numbers: dict[Link, int] = {}
        self._pending: dict[Link, list[bytes]] = {}

    @property
    def total(self) -> int:
        """The number of round trips on all connections."""
        return len(self.seen)

    @property
    def per_connection(self) -> Counter[int]:
        """The number of round trips by connection number."""
        return Counter(trip.connection for trip in self.seen)

    def clear(self) -> None:
        """Forget the round trips so far."""
        self.seen = []

    def observe(self, link: Link, kind: bytes, statement: bytes | None) -> None:
        number = self._numbers.setdefault(link, len(self._numbers))
        if statement is not None:
            self._pending.setdefault(link, []).append(statement)
        # Depending on timing, psycopg sends a Flush after a pipeline's Sync. It requests nothing.
        if kind in (STARTUP, QUERY, SYNC) or (kind == FLUSH and link in self._pending):
            sql = b"; ".join(self._pending.pop(link, []))
            self.seen.append(Trip(number, sql.decode(errors="replace")))

    def __str__(self) -> str:
        return "\n".join(
            f"{trip.connection}: {' '.join(trip.sql.split())[:200]}" for trip in self.seen
        )
