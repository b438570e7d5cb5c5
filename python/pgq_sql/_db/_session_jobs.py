"""Records the jobs that a SQLAlchemy session has not committed, and warns if it discards them.

Code that was written for a broker commits first and enqueues afterwards. SQLAlchemy then begins
another transaction, and discards it when the session is closed or garbage-collected.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, TypeAlias
from weakref import WeakKeyDictionary, finalize

from .._text._task_names import shown_task
from ..models import Enqueued, Outcome, TreeJob
from ._caller_transaction import sqlalchemy_session
from ._server_warnings import log
from ._session_binds import bind_of, connection_of

MAX_NAMED = 10

Jobs: TypeAlias = dict[int, set[str]]
"""Describes the jobs of one transaction, by the `id` of their savepoint or of None.

A commit or rollback removes them, and a close does not. A savepoint itself cannot be the key,
because it would keep its session from being collected.
"""


class _Watch:
    """Follows the transactions of one session."""

    def __init__(self, session: Any) -> None:
        from sqlalchemy import Connection
        from sqlalchemy.event import listen

        self.jobs: Jobs = {}
        self._pid = os.getpid()
        # The owner of a connection may still commit, or rolls back on purpose, as after a test.
        self._owns_connection = not isinstance(bind_of(session), Connection)
        if self._owns_connection:
            # A commit that fails raises its own error, and the caller may repeat the work.
            listen(session, "before_commit", self._on_commit)
            listen(session, "after_commit", self._on_commit)  # the flush may have added jobs
        listen(session, "after_rollback", self._after_rollback)
        listen(session, "after_transaction_end", self._after_end)
        finalize(session, self._discard, "garbage-collected").atexit = False

    def add(self, session: Any, descriptions: set[str]) -> None:
        self.jobs.setdefault(id(session.get_nested_transaction()), set()).update(descriptions)

    def _on_commit(self, session: Any) -> None:
        if not session.in_nested_transaction():  # the release of a savepoint also sends this event
            self.jobs.clear()

    def _after_rollback(self, session: Any) -> None:
        self.jobs.pop(id(session.get_nested_transaction()), None)

    def _after_end(self, session: Any, transaction: Any) -> None:
        if transaction.parent is None:
            self._discard("closed")
        elif transaction.nested:
            self.add(session, self.jobs.pop(id(transaction), set()))

    def _discard(self, cause: str) -> None:
        lost, self.jobs = sorted(set().union(*self.jobs.values())), {}
        # A forked child has only a copy of a transaction, which its parent may have committed.
        if lost and self._owns_connection and os.getpid() == self._pid:
            log.warning(
                "a SQLAlchemy session was %s without a commit, which discarded the jobs of %s."
                " Commit after the enqueue, or call rollback() if the jobs must not run",
                cause,
                ", ".join(lost[:MAX_NAMED]) + (" and others" if len(lost) > MAX_NAMED else ""),
            )


_watches: WeakKeyDictionary[object, _Watch] = WeakKeyDictionary()


def note_jobs(
    conn: object, function: str, arguments: Mapping[str, Any], rows: Sequence[Any]
) -> None:
    """Record the jobs that a call has added, if `conn` is a session."""
    if (session := sqlalchemy_session(conn)) is not None:
        add_jobs(session, set(_added(function, arguments, rows)))


def add_jobs(session: Any, descriptions: set[str]) -> None:
    """Record jobs in the session's current transaction, unless it commits each statement."""
    if not descriptions:
        return
    if not getattr(connection_of(session).connection.dbapi_connection, "autocommit", False):
        if session not in _watches:
            _watches[session] = _Watch(session)
        _watches[session].add(session, descriptions)


def jobs_of(conn: object) -> Jobs:
    """Return the jobs of the current transaction, if `conn` is a session. They stay up to date."""
    session = sqlalchemy_session(conn)
    return _watches[session].jobs if session in _watches else {}


def _added(function: str, arguments: Mapping[str, Any], rows: Sequence[Any]) -> Iterator[str]:
    """Describe each job that a call has added or replaced. A tree is described by its root."""
    queue, headers = arguments.get("queue"), arguments.get("headers")
    match function:
        case "enqueue" if Enqueued(*rows[0]).outcome != "existing":
            yield _describe(queue, headers)
        case "enqueue_outbox":
            yield _describe(queue, headers)
        case "enqueue_many":
            by_ordinal = dict(enumerate(() if headers is None else headers, 1))
            for job in (Outcome(*row) for row in rows):
                if job.outcome != "existing":
                    yield _describe(queue, by_ordinal.get(job.ordinal))
        case "enqueue_tree" if any(TreeJob(*row).outcome != "existing" for row in rows):
            if isinstance(root := arguments["tree"], Mapping):
                yield _describe(root.get("queue"), root.get("headers"))
            else:  # an object that only the client's `dumps` can read
                yield "a tree"
        case "publish" if rows[0][0] > 0:
            yield f"topic {arguments['topic']}"


def _describe(queue: object, headers: object) -> str:
    return f"task {task}" if (task := shown_task(headers)) else f"queue {queue}"
