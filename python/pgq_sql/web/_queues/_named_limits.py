"""The list of named limits, and the actions that pause and resume one."""

from __future__ import annotations

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from ...models import LimitInfo
from .._common._input import interval
from .._common._outcomes import Result
from .._common._queries import Row, client_of, page_by_position, select
from .._common._render import render, url

_PAUSE = "{schema}.pause_limit(%(name)s::text, %(duration)s::interval) changed"


def of_queue(request: Request, queue: str) -> list[LimitInfo]:
    """Return the named limits that a queue uses."""
    return [one for one in client_of(request).limits() if queue in one.queues]


def listed(request: Request) -> Response:
    """List the named limits with their use, pause, queues and line."""
    limits, following = page_by_position(request, client_of(request).limits())
    return render(request, "named_limits", limits=limits, next=following)


def _origin(request: Request) -> tuple[str, Row]:
    """Return the path and the parameters of the page that offered the action."""
    given = request.query_params
    if "queue" in given:
        return "/queue", {"name": given["queue"]}
    return "/limits", {"after": given.get("after")}


def ask_pause(request: Request) -> Response:
    """Show the form for the length of a pause, with the queues that it would stop."""
    name, (path, parameters) = request.query_params.get("name", ""), _origin(request)
    found = next((one for one in client_of(request).limits() if one.name == name), None)
    if found is None:
        raise HTTPException(404, f'There is no named limit "{name}".')
    subject = {"limit": name, "queues": ", ".join(found.queues) or "none"}
    back = url(request, path, **parameters)
    return render(request, "pause", live=False, kind="limit", subject=subject, back=back)


def pause(request: Request) -> Result:
    """Pause a named limit for a duration, or until it is resumed."""
    name = request.query_params.get("name", "")
    text = request.state.form.get("duration", "").strip()
    # `interval` rejects zero, with which `pause_limit` would resume.
    given = {"duration": interval("Duration", text)} if text else {}
    (row,) = select(request, ["changed"], _PAUSE, name=name, duration=given.get("duration"))
    outcome = "limit paused" if row["changed"] else "limit pause not extended"
    return Result({"limit": name, **given}, [(outcome, None)], *_origin(request))


def resume(request: Request) -> Result:
    """End the pause of a named limit."""
    name = request.query_params.get("name", "")
    outcome = "limit resumed" if client_of(request).resume_limit(name) else "no change"
    return Result({"limit": name}, [(outcome, None)], *_origin(request))
