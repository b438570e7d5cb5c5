"""Lets a worker reject the database calls of a handler, through whichever client it makes them."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar

call_check: ContextVar[Callable[[], None] | None] = ContextVar("pgq_sql.call_check", default=None)
"""Called before each use of a client in this context. It raises to reject the use."""
