"""Reads the form for the end of the pause of a queue or a group."""

from __future__ import annotations

from datetime import UTC, datetime

from starlette.requests import Request

from .._common._input import WrongInput, interval, moment
from .._common._queries import Row


def entered_end(request: Request) -> tuple[dict[str, str], Row]:
    """Return the fields that the user filled in, and the SQL arguments `until` and `duration`."""
    form = request.state.form
    given = {name: text for name in ("until", "duration") if (text := form.get(name, "").strip())}
    if len(given) > 1:
        raise WrongInput("Enter a duration or a time, but not both.")
    duration = interval("Duration", given["duration"]) if "duration" in given else None
    until = moment("Until", given["until"]) if "until" in given else None
    if until and until <= datetime.now(UTC):
        raise WrongInput(f"Until must be in the future, but {until} has passed.")
    return given, {"until": until, "duration": duration}
