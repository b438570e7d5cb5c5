"""Logs each action with the user who made it."""

from __future__ import annotations

import json
import logging
from collections.abc import Mapping
from contextlib import suppress

from starlette.requests import Request

from ..._loggers import safe_logger
from ..._text._controls import escape_message
from .._common._outcomes import Result, summaries
from ._security import basic_credentials

_NAMED = 100
"""The number of jobs that a record names for each outcome."""

log = safe_logger("pgq_sql.web.actions")
log.logger.addFilter(escape_message)


def user_name(request: Request) -> str | None:
    """Return the name of the scope's user, or else the name of HTTP Basic authentication."""
    user = request.scope.get("user")
    if user and getattr(user, "is_authenticated", True):
        with suppress(AttributeError, NotImplementedError):
            return str(user.display_name)  # Starlette's users
        return str(user)
    return basic_credentials(request)[0].decode(errors="replace") or None


def applied(request: Request, action: str, result: Result) -> None:
    """Log an action and its outcomes."""
    outcomes = ", ".join(summaries(result.outcomes, _NAMED)) or "no jobs"
    _write(logging.INFO, request, action, result.subject, outcomes)


def failed(request: Request, action: str, error: Exception) -> None:
    """Log an action that raised an error. The error's text is omitted: it can quote a payload."""
    subject = {**request.query_params, **request.path_params}
    subject.pop("action", None)
    status = getattr(error, "status_code", None)
    cause = f"status {status}" if status else type(error).__name__
    _write(logging.WARNING, request, action, subject, f"failed with {cause}")


def _write(
    level: int, request: Request, action: str, subject: Mapping[str, object], outcome: str
) -> None:
    # JSON quotes the users' text, so that it cannot pass for another part of the record.
    user, about = (json.dumps(one, ensure_ascii=False) for one in (user_name(request), subject))
    address = request.client.host if request.client else None
    log.log(level, "user %s at %s: %s %s: %s", user, address, action, about, outcome)
