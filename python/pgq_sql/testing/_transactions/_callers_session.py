"""Returns a session of SQLAlchemy to the caller of an eager enqueue, whose jobs have shared it."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from sqlalchemy import event, inspect
from sqlalchemy.exc import InvalidRequestError
from sqlalchemy.orm import Session, SessionTransaction, SessionTransactionOrigin

from ..._db._session_jobs import add_jobs, jobs_of
from ..._loggers import safe_logger

log = safe_logger("pgq_sql.testing")

REMEDY = "enqueue within eager(False), and call drain after the transaction"


def is_explicit(transaction: SessionTransaction | None) -> bool:
    """Return whether `begin()` has opened the transaction, so that a `with` block may own it."""
    return transaction is not None and transaction.origin is SessionTransactionOrigin.BEGIN


def watch_transaction(session: Session) -> Callable[[], None]:
    """Return a function that logs why it matters if the caller's transaction has ended since."""
    callers, committed = session.get_transaction(), False
    jobs = set().union(*jobs_of(session).values())

    def on_commit(_: Session) -> None:
        nonlocal committed
        committed |= session.get_transaction() is callers and not session.in_nested_transaction()

    def report() -> None:
        event.remove(session, "after_commit", on_commit)
        if callers is None or session.get_transaction() is callers:
            return
        # In production, only the caller's own commit keeps its jobs.
        if session.in_transaction() and session.is_active:
            add_jobs(session, jobs)
        if not committed:
            log.warning(
                "in eager mode, a task has rolled back or closed its caller's session, and may have"
                " undone the caller's work; %s",
                REMEDY,
            )
        elif is_explicit(callers):
            log.warning(
                "in eager mode, a task has committed its caller's session, and so has ended the"
                " transaction of the caller's begin(); %s",
                REMEDY,
            )
        else:
            # SQLAlchemy has no event for a rollback that directly follows a commit.
            log.info("eager mode has committed the caller's session, so a rollback keeps its work")
            _warn_of_rollback(session)

    event.listen(session, "after_commit", on_commit)
    return report


def _warn_of_rollback(session: Session) -> None:
    """Log a warning if the session's next transaction is rolled back."""
    following: list[SessionTransaction] = []

    def on_create(_: Session, transaction: SessionTransaction) -> None:
        following.append(transaction)

    def on_rollback(_: Session, transaction: SessionTransaction) -> None:
        if transaction in following:
            log.warning(
                "this rollback keeps the work before the last enqueue, because eager mode has"
                " committed the session; %s",
                REMEDY,
            )

    if (current := session.get_transaction()) is not None:
        following.append(current)
    else:
        event.listen(session, "after_transaction_create", on_create, once=True)
    event.listen(session, "after_soft_rollback", on_rollback)


def watch_attributes(session: Session) -> Callable[[], None]:
    """Return a function that loads the attributes that a commit or rollback has expired since.

    The caller has not ended its transaction, and an AsyncSession cannot load them on access.
    """
    before = [(one, set(inspect(one, raiseerr=True).unloaded)) for one in session]

    def reload() -> None:
        was_open = session.in_transaction()
        for one, unloaded in before:
            if expired := inspect(one, raiseerr=True).unloaded - unloaded:
                with suppress(InvalidRequestError):  # a task has deleted or detached the object
                    session.refresh(one, expired)
        if session.in_transaction() and not was_open:
            # This commit must not expire the reloaded objects again.
            expires, session.expire_on_commit = session.expire_on_commit, False
            try:
                session.commit()
            finally:
                session.expire_on_commit = expires

    return reload
