"""The page of figures per task."""

from __future__ import annotations

from datetime import timedelta

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from .._common._counts import figures
from .._common._queries import page_by_position
from .._common._render import render

PERIODS = {"5m": 5, "15m": 15, "1h": 60}
"""The length of each period, in minutes."""


def tasks(request: Request) -> Response:
    """List tasks, with those that fail most first."""
    if request.state.hide_payloads:
        raise HTTPException(403, "This dashboard hides headers, which contain the names of tasks.")
    period = request.query_params.get("period", "15m")
    if period not in PERIODS:
        raise HTTPException(400, f"period must be one of {', '.join(PERIODS)}.")
    queue = request.query_params.get("queue") or None
    found = figures(request).tasks(queue, timedelta(minutes=PERIODS[period]))
    found.sort(key=lambda one: (-one[0].retrying - one[0].failed, -one[0].dead, not one[0].task))
    rows, following = page_by_position(request, found)
    return render(
        request,
        "tasks",
        queue=queue,
        tasks=rows,
        crashes=figures(request).crashes(),
        next=following,
        periods=PERIODS,
        period=period,
    )
