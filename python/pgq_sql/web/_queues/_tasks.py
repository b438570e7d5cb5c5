"""The page of figures per task."""

from __future__ import annotations

from collections import Counter
from datetime import timedelta

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from ...models import TaskStats
from .._common._queries import BOUND, client_of, page_by_position, queue_names
from .._common._render import render

PERIODS = {"5m": 5, "15m": 15, "1h": 60}
"""The length of each period, in minutes."""

_SHARED_BOUND = 100_000
"""The queues share this bound, so that many large queues do not exceed the statement timeout."""


def tasks(request: Request) -> Response:
    """List tasks, with those that fail most first."""
    if request.state.hide_payloads:
        raise HTTPException(403, "This dashboard hides headers, which contain the names of tasks.")
    period = request.query_params.get("period", "15m")
    if period not in PERIODS:
        raise HTTPException(400, f"period must be one of {', '.join(PERIODS)}.")
    queue = request.query_params.get("queue") or None
    queues = 1 if queue else len(queue_names(request)) or 1
    bound = min(_SHARED_BOUND // queues, BOUND)
    length = timedelta(minutes=PERIODS[period])
    found = client_of(request).task_stats(queue, period=length, bound=bound)
    found.sort(key=lambda row: (-row.retrying - row.failed, -row.dead, not row.task))
    rows, following = page_by_position(request, found)
    return render(
        request,
        "tasks",
        queue=queue,
        tasks=rows,
        incomplete=_incomplete(found, bound),
        next=following,
        periods=PERIODS,
        period=period,
    )


def _incomplete(found: list[TaskStats], bound: int) -> set[tuple[str, str]]:
    """Return the queue and the column of each count that is a lower bound."""
    read: Counter[tuple[str, str]] = Counter()
    for row in found:
        if not row.exact:
            read[row.queue, "queued"] += row.queued + row.running
            read[row.queue, "retrying"] += row.queued + row.running
            # Running jobs are read before ready ones.
            read[row.queue, "running"] += row.running
            read[row.queue, "dead"] += row.dead
    return {key for key, jobs in read.items() if jobs >= bound}
