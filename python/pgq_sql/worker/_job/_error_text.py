"""Describes a handler's exception for the job's error history and for the log."""

from __future__ import annotations

from contextlib import suppress
from typing import NamedTuple

from ..._text._controls import escaped
from ._outcomes import JobWaiting, PauseGroup, Snooze, members
from ._traceback import NAME_LIMIT, class_path, format_traceback, headline, message

ERROR_LIMIT = 4000
"""The maximum length of the error text stored with a job, in characters."""
MAX_CAUSES = 3
CAUSE_LIMIT = 200
MAX_MEMBERS = 100
"""The number of a group's members from which its causes are chosen."""


class Description(NamedTuple):
    """What the worker records about an exception."""

    text: str
    """The headline or the reason, and then the traceback."""
    class_path: str | None
    log_text: str | None
    """The traceback to log in place of Python's, if that is unsafe to print."""


def describe(error: BaseException) -> Description:
    """Describe an exception. Never raises."""
    return _describe(with_causes(headline(error), error), error, error)


def describe_reason(error: BaseException) -> Description:
    """Describe a `Retry` or `DeadLetter`: its reason, and the exception that it was raised from."""
    if (cause := error.__cause__) is not None:
        summary = with_causes(headline(cause), cause)
        return _describe(f"{message(error)}\ncaused by {summary}", error, cause)
    return _describe(message(error), error, None)


def with_causes(text: str, error: BaseException) -> str:
    """If the exception is a group, name its members at the end of the first line. Never raises.

    The line names one member of each class, in an order that does not depend on which failed
    first, so that jobs with the same causes are counted together.
    """
    with suppress(BaseException):
        if isinstance(error, BaseExceptionGroup):
            found = sorted(
                (isinstance(one, JobWaiting | PauseGroup | Snooze), headline(one))
                for one in members(error)[:MAX_MEMBERS]
            )
            by_class: dict[str, str] = {}
            for _, line in found:
                by_class.setdefault(line.partition(":")[0], line.splitlines()[0][:CAUSE_LIMIT])
            causes = list(by_class.values())
            if len(causes) > MAX_CAUSES:
                causes[MAX_CAUSES:] = ["..."]
            first, newline, rest = text.partition("\n")
            return f"{first}: {'; '.join(causes)}{newline}{rest}"
    return text


def _describe(first: str, error: BaseException, cause: BaseException | None) -> Description:
    first = storable(first)[: ERROR_LIMIT // 2]
    try:
        rest, is_safe = format_traceback(error, ERROR_LIMIT - len(first) - 1)
        log_text = None if is_safe else rest or escaped(first)
    except BaseException:
        rest = log_text = "(traceback unavailable)"
    if cause is None:
        return Description(first, None, log_text)
    path = None
    with suppress(BaseException):
        path = storable(class_path(cause)[:NAME_LIMIT])
    return Description(storable(f"{first}\n{rest}" if rest else first), path, log_text)


def storable(text: str) -> str:
    """Escape NUL and lone surrogates, which PostgreSQL would reject."""
    return text.replace("\0", "\\0").encode("utf-8", "backslashreplace").decode()[:ERROR_LIMIT]


def type_name(error: BaseException) -> str:
    """Return the name of the exception's class. Never raises."""
    try:
        return str(type(error).__qualname__)[:NAME_LIMIT]
    except BaseException:
        return "an exception"
