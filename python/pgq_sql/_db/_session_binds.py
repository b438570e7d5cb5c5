"""Chooses the connection on which a call runs in a SQLAlchemy session."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from sqlalchemy import Connection
    from sqlalchemy.orm import Session

HINT = (
    "hint: The session has no default engine. Pass the connection of the queue's database, as in"
    ' conn=session.connection(bind_arguments={"mapper": YourModel}), which an AsyncSession must'
    " await. Or give the session a default engine with bind=."
)


def sync_session(session: Any) -> Any:
    """Return the Session behind one that may be scoped or async."""
    if hasattr(session, "session_factory"):  # a scoped session
        session = session()
    return getattr(session, "sync_session", session)


def listed_binds(session: Any) -> set[Any]:
    """Return the engines and connections in `binds=`, which SQLAlchemy exposes only from 2.1."""
    return set(getattr(session, "binds", {}).values())


def bind_of(session: Any) -> Any:
    """Return the default engine or connection of a Session, or else its only one."""
    from sqlalchemy.exc import UnboundExecutionError

    try:
        return session.get_bind()
    except UnboundExecutionError as error:
        return _only_bind(session, error)


def connection_of(session: Session) -> Connection:
    """Return the Connection of a session's transaction, which this begins if necessary."""
    from sqlalchemy.exc import UnboundExecutionError

    try:
        return session.connection()
    except UnboundExecutionError as error:
        bind = _only_bind(session, error)
    return session.connection(bind_arguments={"bind": bind})


async def async_connection_of(session: Any) -> Any:
    """The asyncio version of `connection_of`."""
    from sqlalchemy.exc import UnboundExecutionError

    try:
        return await session.connection()
    except UnboundExecutionError as error:
        bind = _only_bind(session, error)
    return await session.connection(bind_arguments={"bind": bind})


def _only_bind(session: Any, error: Exception) -> Any:
    """Return the session's only engine or connection, or raise the error with a hint."""
    binds = listed_binds(sync_session(session))
    if len(binds) != 1:
        error.add_note(HINT)
        raise error
    return binds.pop()
