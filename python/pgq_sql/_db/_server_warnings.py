"""Logs the warnings with which the queue's functions report a changed or omitted value."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import lru_cache
from typing import Any

from psycopg.errors import Diagnostic

from .._loggers import safe_logger
from .._text._controls import escape_message

log = safe_logger("pgq_sql.client")
log.logger.addFilter(escape_message)

SQLSTATE = "01JQ1"
REPEAT_AFTER = 300
"""The length in seconds of the periods in which a process logs the same warning only once."""

show_warning: ContextVar[Callable[[str], None] | None] = ContextVar("show_warning", default=None)
"""Receives the warnings in place of the log."""


def log_warning(notice: Diagnostic) -> None:
    """A notice handler for psycopg. It ignores the notices of an application's own SQL."""
    if notice.sqlstate != SQLSTATE:
        return
    text = ": ".join(filter(None, (notice.message_primary, notice.message_detail)))
    text = ". ".join(filter(None, (text, notice.message_hint)))
    if show := show_warning.get():
        show(text)
    else:
        _log_once(text, time.monotonic() // REPEAT_AFTER)


@lru_cache(maxsize=256)
def _log_once(text: str, _period: float) -> None:
    log.warning("%s", text)


@contextmanager
def collected_warnings() -> Iterator[list[str]]:
    """Add the warnings of the block to a list instead of the log."""
    warnings: list[str] = []
    token = show_warning.set(warnings.append)
    try:
        yield warnings
    finally:
        show_warning.reset(token)


@contextmanager
def logging_warnings(conn: Any) -> Iterator[None]:
    """Log the warnings that a caller's connection receives in the block, if it is psycopg's."""
    if not hasattr(conn, "add_notice_handler"):
        yield
        return
    conn.add_notice_handler(log_warning)
    try:
        yield
    finally:
        conn.remove_notice_handler(log_warning)
