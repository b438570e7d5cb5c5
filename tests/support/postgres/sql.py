"""Runs SQL in a test, directly or in a thread."""

from __future__ import annotations

import threading

import psycopg

from support.postgres.servers import Connection


class Call:
    """Runs a query in a thread, so that the test can continue while the query is blocked."""

    def __init__(self, conn: Connection, query: str, *params: object) -> None:
        self.result: object = None
        self._thread = threading.Thread(target=self._run, args=(conn, query, params))
        self._thread.start()

    def _run(self, conn: Connection, query: str, params: tuple[object, ...]) -> None:
        try:
            self.result = scalar(conn, query, *params)
        except psycopg.Error as error:
            self.result = error.sqlstate

    def end(self) -> object:
        """Waits for the query and returns its first value, or the SQLSTATE that it raised."""
        self._thread.join(10)
        assert not self._thread.is_alive()
        return self.result


def scalar(conn: Connection, query: str, *params: object) -> object:
    row = conn.execute(query.encode(), params).fetchone()
    return row and row[0]
