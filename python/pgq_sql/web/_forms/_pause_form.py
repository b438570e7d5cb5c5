"""Reads the form for the end of the pause of a queue or a group."""

from __future__ import annotations

from datetime import UTC, datetime

from starlette.exceptions import HTTPException
from starlette.requests import Request

from .._common._queries import Row, select

_POSITIVE = "(select) one where %(span)s::interval > '0'"


def _end(text: str) -> datetime:
    try:
        until = datetime.fromisoformat(text)
    except ValueError:
        raise HTTPException(400, "Until must be a time such as 2030-01-31T12:00.") from None
    until = until if until.tzinfo else until.replace(tzinfo=UTC)
    if until <= datetime.now(UTC):
        raise HTTPException(400, f"Until must be in the future, but {until} has passed.")
    return until


def entered_end(request: Request) -> tuple[dict[str, str], Row]:
    """Return the fields that the user filled in, and the SQL arguments `until` and `duration`."""
    form = request.state.form
    given = {name: text for name in ("until", "duration") if (text := form.get(name, "").strip())}
    if "duration" in given and not select(request, ["true"], _POSITIVE, span=given["duration"]):
        raise HTTPException(400, "The duration must be greater than 0.")
    until = _end(given["until"]) if "until" in given else None
    return given, {"until": until, "duration": given.get("duration")}
