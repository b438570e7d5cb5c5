"""Formats a handler's exception as text that PostgreSQL can store."""

from __future__ import annotations

import traceback
from collections.abc import Iterable

from . import _django

ERROR_LIMIT = 4000
"""The maximum length of the error text stored with a job, in characters."""
NAME_LIMIT = 300
MESSAGE_LIMIT = 1000
FRAMES = 6


def error_text(error: BaseException) -> str:
    """Return the exception's type, message, cause and innermost frames. Never raises."""
    lines: list[str] = []
    for part in (lambda one: [_headline(one)], _cause, _frames):
        try:
            lines += part(error)
        except BaseException:
            lines.append("(details unavailable)")
    return _storable(lines)


def reason_text(error: BaseException) -> str:
    """Return the reason given in a `Retry` or `DeadLetter`, and its cause."""
    return _storable([_message(error), *_cause(error)])


def _cause(error: BaseException) -> list[str]:
    return [] if error.__cause__ is None else [f"caused by {_headline(error.__cause__)}"]


def _frames(error: BaseException) -> list[str]:
    if error.__traceback__ is None:
        return []
    # Skip the first frames, which are the worker's call of the handler.
    start = error.__traceback__.tb_next
    while start is not None and start.tb_frame.f_globals is vars(_django):
        start = start.tb_next
    frames = traceback.extract_tb(start, limit=-FRAMES)
    return [line.rstrip() for line in frames.format()]


def _storable(lines: Iterable[str]) -> str:
    # Escape NUL and lone surrogates, which PostgreSQL would reject.
    text = "\n".join(lines)[:ERROR_LIMIT].replace("\0", "\\0")
    return text.encode("utf-8", "backslashreplace").decode()[:ERROR_LIMIT]


def _headline(error: BaseException) -> str:
    kind = type(error)
    module = "" if kind.__module__ == "builtins" else f"{kind.__module__}."
    name = f"{module}{kind.__qualname__}"[:NAME_LIMIT]
    message = _message(error)
    return name + (f": {message}" if message else "")


def _message(error: BaseException) -> str:
    try:
        return str(error)[:MESSAGE_LIMIT]
    except BaseException:
        return "(message unavailable)"


def type_name(error: BaseException) -> str:
    """Return the name of the exception's class. Never raises."""
    try:
        return str(type(error).__qualname__)[:NAME_LIMIT]
    except BaseException:
        return "an exception"
