"""Applies a form once, however often it arrives and whichever process receives it."""

from __future__ import annotations

import hashlib
import json
import time
from collections.abc import Callable
from contextlib import suppress

import psycopg
from starlette.exceptions import HTTPException
from starlette.requests import Request

from ...errors import PgqError
from .._access._security import page_id
from .._common._database import log
from .._common._queries import select

_WAIT_SECONDS = 15.0
"""How long a repetition waits for the outcome of the first request."""
_POLL_SECONDS = 0.1

_BEGIN = "{schema}.begin_action(%(key)s::text)"
_END = "{schema}.end_action(%(key)s::text, %(outcome)s::text)"
_UNKNOWN = (
    "This form was already sent, and its action is still running or was interrupted."
    " Check its effect before you start it again."
)


def apply_once(request: Request, apply: Callable[[], str]) -> str:
    """Return the outcome of `apply`, or the one that it had when the same form first arrived."""
    if not page_id(request):
        return apply()  # no page sent it, so nothing distinguishes a repetition from a new action
    key = _key(request)
    if (earlier := _begin(request, key)) is not None:
        return earlier
    try:
        outcome = apply()
    except Exception as error:
        if not _may_have_committed(error):
            with suppress(PgqError, psycopg.Error):  # the user needs the first error
                _end(request, key, None)
        raise
    try:
        _end(request, key, outcome)
    except (PgqError, psycopg.Error) as error:
        # The change is committed, so the user must see its outcome.
        log.warning("could not store the outcome of an action: %s", error)
    return outcome


def _key(request: Request) -> str:
    """Hash the form, which has its page's id. Another button or input makes another action."""
    parts = [request.scope["path"], str(request.query_params), request.state.form.multi_items()]
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()


def _begin(request: Request, key: str) -> str | None:
    """Return None if this request must apply the action, or else the first request's outcome."""
    deadline = time.monotonic() + _WAIT_SECONDS
    while time.monotonic() < deadline:
        (row,) = select(request, ["is_first", "outcome"], _BEGIN, key=key)
        outcome: str | None = row["outcome"]
        if row["is_first"] or outcome is not None:
            return outcome
        time.sleep(_POLL_SECONDS)
    raise HTTPException(409, _UNKNOWN)


def _end(request: Request, key: str, outcome: str | None) -> None:
    select(request, ["true"], _END, key=key, outcome=outcome)


def _may_have_committed(error: Exception) -> bool:
    """Return whether the connection to the server or to a shard was lost."""
    if not isinstance(error, psycopg.OperationalError):
        return False
    return error.sqlstate is None or error.sqlstate.startswith(("08", "57P"))
