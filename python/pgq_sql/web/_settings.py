"""The actions that pause or resume a queue or a schedule, and that change a queue's limits."""

from __future__ import annotations

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from ._outcomes import Outcome, Result
from ._queries import client_of, integer, select
from ._render import render

_LIMITS = {
    "max_running": ("Max running", "Jobs that can run at once. Empty means no limit."),
    "rate_limit": ("Rate limit", "Jobs that can start per rate interval. Empty means no limit."),
    "rate_interval": ("Rate interval", "Such as 10 seconds or 1 hour. Empty means 1 second."),
    "group_limit": ("Group limit", "Jobs of one group that can run at once. Empty means 1."),
}
"""The label and the explanation of each setting in the form."""

_ALTER = """{schema}.alter_queue(%(queue)s::text, max_running => %(max_running)s::integer,
  rate_limit => %(rate_limit)s::integer, rate_interval => %(rate_interval)s::interval,
  group_limit => %(group_limit)s::integer, reset => %(reset)s::text[]) changed"""


def _switched(changed: bool) -> list[Outcome]:
    """The page shows the new state, so only the log has these outcomes."""
    return [("changed" if changed else "unchanged", None)]


def set_queue_paused(request: Request, paused: bool) -> Result:
    """Pause or resume a queue."""
    client, name = client_of(request), request.query_params.get("name", "")
    changed = (client.pause_queue if paused else client.resume_queue)(name)
    return Result({"queue": name}, _switched(changed), "/queue", {"name": name})


def set_schedule_paused(request: Request, paused: bool) -> Result:
    """Pause or resume a schedule."""
    client, name = client_of(request), request.query_params.get("name", "")
    changed = (client.pause_schedule if paused else client.resume_schedule)(name)
    after = request.query_params.get("after")
    return Result({"schedule": name}, _switched(changed), "/schedules", {"after": after})


def ask_limits(request: Request) -> Response:
    """Show the form for the limits of a queue."""
    name = request.query_params.get("name", "")
    columns = [f"coalesce({key}::text, '') as {key}" for key in _LIMITS]
    rows = select(request, columns, "{schema}.queues where queue = %(name)s::text", name=name)
    if not rows:
        raise HTTPException(404, f'There is no queue "{name}".')
    return render(request, "limits", live=False, name=name, limits=_LIMITS, values=rows[0])


def limits(request: Request) -> Result:
    """Change the limits that the user edited. Another user may have changed the others."""
    name, form = request.query_params.get("name", ""), request.state.form
    edited: dict[str, object] = {}
    for key, (label, _) in _LIMITS.items():
        if (text := form.get(key, "").strip()) != form.get(f"old_{key}", ""):
            edited[key] = integer(label, text) if text and key != "rate_interval" else text or None
    reset = [key for key, value in edited.items() if value is None]
    values = dict.fromkeys(_LIMITS) | edited
    (row,) = select(request, ["changed"], _ALTER, None, queue=name, reset=reset, **values)
    outcome = "limits changed" if row["changed"] else "no change"
    return Result({"queue": name, **edited}, [(outcome, None)], "/queue", {"name": name})
