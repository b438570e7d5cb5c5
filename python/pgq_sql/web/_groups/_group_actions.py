"""The actions that pause, resume, limit and unblock a group."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from starlette.requests import Request
from starlette.responses import Response

from .._common import _format
from .._common._outcomes import Outcome, Result
from .._common._queries import Row, client_of, integer, select
from .._common._render import render, url
from .._forms._confirmation import ask
from .._forms._limit_forms import MAX_GROUP_RATE, Field, edits, saved, show_form
from .._forms._pause_form import entered_end
from ._groups import find_group, named, unfinished_jobs

_LIMITS = {
    "group_limit": Field(
        "Group limit",
        "Jobs of this group that can run at once, or unlimited. Empty uses the queue's limit.",
        "limit",
    ),
    "rate_limit": Field(
        "Rate limit",
        "Jobs of this group that can start per rate interval, or unlimited."
        " Empty uses the queue's group rate limit.",
        "limit",
        MAX_GROUP_RATE,
    ),
    "rate_interval": Field(
        "Rate interval",
        "Such as 10 seconds or 1 hour. Empty uses the queue's group rate interval.",
        "interval",
    ),
}
_ALTER = """{schema}.alter_group_limits(%(queue)s::text, %(group_key)s::text,
  %(group_limit)s::integer, %(rate_limit)s::integer, %(rate_interval)s::interval,
  %(reset)s::text[]) changed"""
_PAUSE = """{schema}.pause_group(%(queue)s::text, %(group_key)s::text,
  %(until)s::timestamptz, %(duration)s::interval) changed"""


def _origin(request: Request) -> tuple[str, Row]:
    """Return the path and the parameters of the page that offered the action."""
    (queue, key), given = named(request), request.query_params
    if "job" in given:
        return f"/jobs/{integer('The job id', given['job'])}", {}
    if "after" in given:
        return "/queue", {"name": queue, "after": given["after"] or None}
    return "/group", {"queue": queue, "group_key": key}


def _back(request: Request) -> str:
    path, parameters = _origin(request)
    return url(request, path, **parameters)


def _result(request: Request) -> Callable[..., Result]:
    """Check the URL before any change, and return a function that makes the result."""
    (queue, key), origin = named(request), _origin(request)

    def result(outcomes: list[Outcome], **values: object) -> Result:
        return Result({"queue": queue, "group": key, **values}, outcomes, *origin)

    return result


def _confirm(request: Request, group: Row, details: Row, **texts: Any) -> Response:
    subject = {"queue": group["queue"], "group": _format.group_key(group["group_key"]), **details}
    return ask(request, subject=subject, back=_back(request), **texts)


def ask_pause(request: Request) -> Response:
    """Show the form for the end of a pause, with the number of jobs that it would stop."""
    group = find_group(request)
    return render(
        request,
        "pause",
        live=False,
        kind="group",
        subject={"queue": group["queue"], "group": _format.group_key(group["group_key"])},
        group=group,
        unfinished=unfinished_jobs(request),
        back=_back(request),
    )


def pause(request: Request) -> Result:
    """Pause a group until a time, for a duration, or until it is resumed."""
    result, (queue, key) = _result(request), named(request)
    given, end = entered_end(request)
    (row,) = select(request, ["changed"], _PAUSE, None, queue=queue, group_key=key, **end)
    return result([("group paused" if row["changed"] else "pause not extended", None)], **given)


def resume(request: Request) -> Result:
    """End the pause of a group."""
    result = _result(request)
    changed = client_of(request).resume_group(*named(request))
    return result([("group resumed" if changed else "no change", None)])


def ask_limits(request: Request) -> Response:
    """Show the form for the limits of a group."""
    group = find_group(request)
    name = f"group {_format.group_key(group['group_key'])} in {group['queue']}"
    return show_form(request, name, _LIMITS, group, _back(request))


def limits(request: Request) -> Result:
    """Change the limits that the user edited, and keep the others."""
    result, (queue, key), edited = _result(request), named(request), edits(request, _LIMITS)
    values = {name: edited.get(name) for name in _LIMITS}
    values["reset"] = [name for name, value in edited.items() if value is None]
    (row,) = select(request, ["changed"], _ALTER, None, queue=queue, group_key=key, **values)
    return result(saved(row["changed"]), **edited)


def ask_remove_limits(request: Request) -> Response:
    """Ask whether to remove all limits of a group."""
    group = find_group(request)
    return _confirm(
        request,
        group,
        {key: _format.limit(group[key]) for key in _LIMITS},
        question="Remove the limits of this group?",
        effect="The queue's limits then apply to the group. A pause is not affected.",
        button="remove limits",
    )


def remove_limits(request: Request) -> Result:
    """Remove all limits of a group."""
    result = _result(request)
    return result(saved(client_of(request).set_group_limits(*named(request))))


def ask_unblock(request: Request) -> Response:
    """Ask whether to let a group continue without its dead jobs."""
    group = find_group(request)
    if not group["blocked_by"]:
        return _confirm(request, group, {}, question="This group is not blocked", button="")
    return _confirm(
        request,
        group,
        {"blocked by": f"#{group['blocked_by']}"},
        question="Unblock this group?",
        effect="The group continues without the jobs that block it, which remain dead.",
        warning="Later jobs then run before them. To keep the order, redrive them instead.",
        button="unblock group",
    )


def unblock(request: Request) -> Result:
    """Let a group continue without its dead jobs."""
    result = _result(request)
    count = client_of(request).unblock_group(*named(request))
    return result([("group unblocked" if count else "no change", None)])
