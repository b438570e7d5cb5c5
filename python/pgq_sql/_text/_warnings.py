"""Issues warnings that point at the application's code, however deep the package's calls are."""

from __future__ import annotations

import sys
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, NamedTuple

_SKIPPED = frozenset({"pgq_sql", "asgiref", "asyncio", "contextlib"})


class Location(NamedTuple):
    """A line of code, and the global variables of its module."""

    filename: str
    line: int
    variables: dict[str, Any]


_remembered: ContextVar[Location | None] = ContextVar("pgq_sql.caller", default=None)


def warn(warning: Warning) -> None:
    """Issue a warning for the application's call. A filter may raise it instead."""
    __tracebackhide__ = True
    filename, line, variables = _caller()
    module = variables.get("__name__", "<string>")
    registry = variables.setdefault("__warningregistry__", {})
    warnings.warn_explicit(warning, type(warning), filename, line, module, registry)


@contextmanager
def remembering_caller() -> Iterator[None]:
    """Attribute warnings to the current caller, also if the block continues in another thread."""
    token = _remembered.set(_caller())
    try:
        yield
    finally:
        _remembered.reset(token)


def _caller() -> Location:
    if remembered := _remembered.get():
        return remembered
    frame = sys._getframe()
    while frame.f_back and str(frame.f_globals.get("__name__")).partition(".")[0] in _SKIPPED:
        frame = frame.f_back
    return Location(frame.f_code.co_filename, frame.f_lineno, frame.f_globals)
