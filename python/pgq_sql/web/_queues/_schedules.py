"""The actions that pause, resume or delete a schedule."""

from __future__ import annotations

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from .._common._outcomes import Result
from .._common._queries import client_of, select
from .._common._render import url
from .._forms._confirmation import ask

_DORMANT = "{schema}.dormant_schedules where name = %(name)s::text"


def set_paused(request: Request, paused: bool) -> Result:
    """Pause or resume a schedule."""
    client, name = client_of(request), request.query_params.get("name", "")
    changed = (client.pause_schedule if paused else client.resume_schedule)(name)
    outcome = "schedule paused" if paused else "schedule resumed"
    return _result(request, name, outcome if changed else "no change")


def ask_delete(request: Request) -> Response:
    """Ask whether to delete a dormant schedule."""
    name = request.query_params.get("name", "")
    if not (rows := select(request, ["queue"], _DORMANT, name=name)):
        raise HTTPException(404, f'There is no dormant schedule "{name}".')
    return ask(
        request,
        "Delete the schedule?",
        {"schedule": name, "queue": rows[0]["queue"]},
        url(request, "/schedules", after=request.query_params.get("after")),
        button="Delete",
        effect="Its jobs stay. A worker that declares the schedule creates it again at its start.",
        warning="It then runs none of its missed ticks, and is not paused.",
    )


def delete(request: Request) -> Result:
    """Delete a schedule if it is still dormant. A running worker would not create it again."""
    name = request.query_params.get("name", "")
    deleted = select(request, ["name"], _DORMANT, name=name) and client_of(request).unschedule(name)
    return _result(request, name, "schedule deleted" if deleted else "schedule not dormant")


def _result(request: Request, name: str, outcome: str) -> Result:
    after = request.query_params.get("after")
    return Result({"schedule": name}, [(outcome, None)], "/schedules", {"after": after})
