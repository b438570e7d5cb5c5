"""Records the jobs that a SQLAlchemy session or connection has not committed, for a warning.

Code that was written for a broker commits first and enqueues afterwards. SQLAlchemy then begins
another transaction, and discards it when the session is closed or garbage-collected.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any
from weakref import WeakKeyDictionary

from .._db._caller_transaction import sqlalchemy_object
from .._db._session_binds import connection_of
from .._text._task_names import shown_task
from ..models import Enqueued, Outcome, TreeJob
from ._session_owners import observe_sessions, owner_of, owns_transaction
from ._watched_connection import Uncommitted, is_idle, watch

_latest_of_session: WeakKeyDictionary[object, Uncommitted] = WeakKeyDictionary()


def note_jobs(
    conn: object, function: str, arguments: Mapping[str, Any], rows: Sequence[Any]
) -> None:
    """Remember the jobs that a call has added in the transaction of `conn`, if there are any."""
    if (target := sqlalchemy_object(conn)) is None:
        return
    observe_sessions()  # the application may have imported the ORM after it created the client
    if added := set(_added(function, arguments, rows)):
        _record(target, added)


def remember_jobs(session: Any) -> Callable[[], None]:
    """Return a function that moves the session's present jobs to its transaction at that time."""
    present = _latest_of_session.get(session, Uncommitted()).descriptions()

    def restore() -> None:
        if present and session.in_transaction() and session.is_active:
            _record(session, present)

    return restore


def _record(target: Any, descriptions: set[str]) -> None:
    """Add jobs to the transaction of a Session or Connection, if its end decides on them."""
    from sqlalchemy import Connection

    if isinstance(target, Connection):
        connection, session = target, owner_of(target)
    else:
        connection, session = connection_of(target), target
        # The connection's owner ends the transaction, as in a fixture that rolls back after a test.
        if not owns_transaction(session, connection):
            return
    pooled = connection.connection
    if getattr(pooled.dbapi_connection, "autocommit", False) or is_idle(pooled.driver_connection):
        return
    jobs = watch(connection)
    jobs.add(descriptions, session)
    if session is not None:
        _latest_of_session[session] = jobs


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
