"""Warns when a SQLAlchemy session or connection is closed with a job that it has not committed.

Code that was written for a broker commits first and enqueues afterwards. SQLAlchemy then begins
another transaction, and discards it at the close. This module only listens to public events.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any
from weakref import WeakKeyDictionary

from .._text._task_names import shown_task
from ..models import Enqueued, Outcome, TreeJob
from ._caller_transaction import sqlalchemy_object
from ._server_warnings import log

MAX_NAMED = 10
_INFO_KEY = "pgq_sql.uncommitted"


class _Uncommitted:
    """Describes the jobs of an open transaction, separately for each of its savepoints."""

    def __init__(self) -> None:
        # The first level also stands for the savepoints that are older than this object.
        self._levels: list[set[str]] = [set()]

    def add(self, descriptions: set[str]) -> None:
        self._levels[-1] |= descriptions

    def begin_savepoint(self, *_: object) -> None:
        self._levels.append(set())

    def end_savepoint(self, *_: object) -> None:
        if len(self._levels) > 1:
            self.add(self._levels.pop())

    def forget_innermost(self, *_: object) -> None:
        self._levels[-1].clear()

    def forget_all(self, *_: object) -> None:
        self._levels = [set()]

    def descriptions(self) -> set[str]:
        return {one for level in self._levels for one in level}

    def report(self, closed: str) -> None:
        lost = sorted(self.descriptions())
        self.forget_all()
        if lost:
            log.warning(
                "a SQLAlchemy %s was closed without a commit, which discarded the jobs of %s."
                " Commit after the enqueue, or call rollback() if the jobs must not run",
                closed,
                ", ".join(lost[:MAX_NAMED]) + (" and others" if len(lost) > MAX_NAMED else ""),
            )


_watched: WeakKeyDictionary[object, _Uncommitted] = WeakKeyDictionary()


def note_jobs(
    conn: object, function: str, arguments: Mapping[str, Any], rows: Sequence[Any]
) -> None:
    """Remember the jobs that a call has added in the transaction of `conn`, if there are any."""
    if (owner := sqlalchemy_object(conn)) is None:
        return
    if (added := set(_added(function, arguments, rows))) and (jobs := _uncommitted_of(owner)):
        jobs.add(added)


def remember_jobs(session: Any) -> Callable[[], None]:
    """Return a function that moves the session's present jobs to its transaction at that time."""
    jobs = _watched.get(session, _Uncommitted())
    present = jobs.descriptions()

    def restore() -> None:
        if session.in_transaction():
            jobs.add(present)

    return restore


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


def _uncommitted_of(owner: Any) -> _Uncommitted | None:
    """Return the jobs of a Session or Connection, or None if its close does not decide on them."""
    from sqlalchemy import Connection

    is_session = not isinstance(owner, Connection)
    # The connection's owner ends the transaction, as in a fixture that rolls back after a test.
    if is_session and isinstance(owner.get_bind(), Connection):
        return None
    connection = owner.connection() if is_session else owner
    if getattr(connection.connection.dbapi_connection, "autocommit", False):
        return None
    if owner not in _watched:
        _watched[owner] = _watch_session(owner) if is_session else _watch_connection(owner)
    return _watched[owner]


def _watch_session(session: Any) -> _Uncommitted:
    from sqlalchemy.event import listen

    jobs = _Uncommitted()

    def begun(_session: Any, transaction: Any) -> None:
        if transaction.nested:
            jobs.begin_savepoint()

    def committed(session: Any) -> None:
        if not session.in_nested_transaction():
            jobs.forget_all()

    def ended(_session: Any, transaction: Any) -> None:
        if transaction.nested:
            jobs.end_savepoint()
        elif transaction.parent is None:  # a flush has an inner transaction without a savepoint
            jobs.report("session")

    listen(session, "after_transaction_create", begun)
    listen(session, "after_commit", committed)
    listen(session, "after_rollback", jobs.forget_innermost)  # a close does not send this event
    listen(session, "after_transaction_end", ended)
    return jobs


def _watch_connection(connection: Any) -> _Uncommitted:
    from sqlalchemy.event import contains, listen
    from sqlalchemy.pool import Pool

    jobs = connection.info[_INFO_KEY] = _Uncommitted()
    listen(connection, "begin", jobs.forget_all)
    listen(connection, "begin_twophase", jobs.forget_all)
    listen(connection, "savepoint", jobs.begin_savepoint)
    listen(connection, "release_savepoint", jobs.end_savepoint)
    listen(connection, "rollback_savepoint", jobs.forget_innermost)
    listen(connection, "rollback_savepoint", jobs.end_savepoint)
    # A connection sends the same event for rollback() and close(). Only its pool tells them apart.
    # The target is the class, because `contains` mistakes a new pool for a disposed one that had
    # the same address.
    if not contains(Pool, "reset", _returned_to_pool):
        listen(Pool, "reset", _returned_to_pool)
    return jobs


def _returned_to_pool(_dbapi_connection: object, record: Any, state: Any) -> None:
    jobs = None if record is None else record.info.pop(_INFO_KEY, None)
    if jobs is not None and state.transaction_was_reset:
        jobs.report("connection")
