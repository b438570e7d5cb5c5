"""Runs SQL in a test, directly or in a thread."""

from __future__ import annotations

import threading

import psycopg

from support.servers import Connection


class Call:
    """A call in another session that has to wait; `answer` is there once it went on."""

    def __init__(self, conn: Connection, query: str, *params: object) -> None:
        self.answer: object = None
        self._thread = threading.Thread(target=self._run, args=(conn, query, params))
        self._thread.start()

    def _run(self, conn: Connection, query: str, params: tuple[object, ...]) -> None:
        try:
            self.answer = scalar(conn, query, *params)
        except psycopg.Error as error:
            self.answer = error.sqlstate

    def end(self) -> object:
        self._thread.join(10)
        assert not self._thread.is_alive()
        return self.answer


def scalar(conn: Connection, query: str, *params: object) -> object:
    row = conn.execute(query.encode(), params).fetchone()
    return row and row[0]
