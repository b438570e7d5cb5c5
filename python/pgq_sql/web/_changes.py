"""The endpoints that change jobs. GET asks for confirmation, and POST applies the action."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from .._sql_interface import FUNCTIONS
from ..client._internal import database_of
from ..errors import translated
from . import _filter
from ._actions import ACTIONS, OUTCOMES
from ._format import jobs
from ._jobs import find_job
from ._queries import client_of, integer, select
from ._render import redirect, render, url

BATCH = 10_000
"""The number of jobs that one confirmation selects. They change in one transaction."""

_MORE = "More jobs may remain. Repeat the action, or use the command line to change them all."
_UNCHANGED = "No job was changed. Go back and confirm again."
_CHANGE = """{schema}.change_jobs(%(action)s::text, %(filter)s::jsonb,
  cursor => %(cursor)s::text, n => %(n)s::integer, dry_run => %(dry_run)s::boolean)"""
_REDRIVE = """{schema}.redrive_queue(
  %(queue)s::text, n => %(n)s::integer, dry_run => %(dry_run)s::boolean)"""


def _action(request: Request) -> str:
    name: str = request.path_params.get("action", "redrive")
    if name not in ACTIONS:
        raise HTTPException(404, f"The action must be one of {', '.join(ACTIONS)}.")
    if not request.state.can_change:
        raise HTTPException(403, "This dashboard is read-only.")
    return name


def _confirm(
    request: Request, ids: list[int], selection: object, back: str, notes: Sequence[str] = ()
) -> Response:
    name = _action(request)
    return render(
        request,
        "confirm",
        live=False,
        name=name,
        action=ACTIONS[name],
        count=len(ids),
        first_id=min(ids, default=0),
        last_id=max(ids, default=0),
        selection=selection,
        back=back,
        notes=notes,
    )


def _confirmed(request: Request, name: str) -> int:
    return integer(name, request.state.form.get(name, ""))


def _passes(is_router: bool) -> list[tuple[bool, bool]]:
    """Return (dry run, compare with the confirmation) for each call that a change needs.

    A router cannot roll a call back, so there a dry run is compared instead of the change.
    """
    return [(True, True), (False, False)] if is_router else [(False, True)]


def one(request: Request) -> Response:
    """Change one job."""
    client, name, job = client_of(request), _action(request), find_job(request)
    job_id = job["job_id"]
    path = f"/jobs/{job_id}"
    if request.method != "POST":
        selection = {"job": f"#{job_id}", "queue": job["queue"], "state": job["state"]}
        ids = [job_id]
        if name == "redrive":
            ids = [row.job_id for row in client.redrive(ids, dry_run=True)]
        return _confirm(request, ids, selection, url(request, path))
    if name == "redrive":
        outcomes = [row.outcome for row in client.redrive([job_id])]
    elif name == "discard":
        outcomes = ["discarded"] * client.discard_dead([job_id])
    else:
        outcomes = [getattr(client, name)(job_id)]
    if ACTIONS[name].destructive and ACTIONS[name].success in outcomes:
        return redirect(request, "/jobs", outcomes, queue=job["queue"])
    return redirect(request, path, outcomes)


def matching(request: Request) -> Response:
    """Change the jobs that match a filter, but never more jobs than the user confirmed."""
    name, given = _action(request), _filter.conditions(request)
    success, columns = ACTIONS[name].success, FUNCTIONS["change_jobs"].columns
    values = {"action": name, "filter": _filter.as_json(request), "n": BATCH}
    if request.method != "POST":
        rows = select(request, columns, _CHANGE, None, cursor=None, dry_run=True, **values)
        ids = [row["job_id"] for row in rows if row["outcome"] == success]
        others = Counter(row["outcome"] for row in rows if row["outcome"] != success)
        notes = [OUTCOMES[outcome].format(jobs(count)) for outcome, count in others.items()]
        if rows and rows[0]["next_cursor"]:
            notes.append(_MORE)
        return _confirm(request, ids, given, url(request, "/jobs", **given), notes)

    count = _confirmed(request, "count")
    # The range of ids excludes newer jobs. On a router, those of earlier shards have lower ids.
    # "AFTER:LAST" is the documented cursor for a range, and the only form that release 0002 has.
    is_router = client_of(request).is_router()
    first_id = integer("first_id", request.state.form.get("first_id", "0")) if is_router else 0
    cursor = f"{max(first_id - 1, 0)}:{_confirmed(request, 'last_id')}"
    for dry_run, verify in _passes(is_router):
        with translated(), database_of(client_of(request)).borrow() as conn, conn.transaction():
            rows = select(request, columns, _CHANGE, conn, cursor=cursor, dry_run=dry_run, **values)
            outcomes = [row["outcome"] for row in rows]
            if verify and (changed := outcomes.count(success)) > count:
                raise HTTPException(
                    409,
                    f"You confirmed {jobs(count)}, but the filter now selects {changed:,}."
                    f" {_UNCHANGED}",
                )
    outcomes += ["skipped"] * (min(count, BATCH) - len(outcomes))
    return redirect(request, "/jobs", outcomes, **given)


def letters(request: Request) -> Response:
    """Redrive the dead letters of a dead-letter queue, but none newer than the confirmed ones."""
    _action(request)
    client, queue = client_of(request), request.query_params.get("queue", "")
    if request.method != "POST":
        ids = [row.letter_id for row in client.redrive_queue(queue, n=BATCH, dry_run=True)]
        notes = [_MORE] if len(ids) == BATCH else []
        return _confirm(request, ids, {"dead-letter queue": queue}, url(request, "/dead"), notes)
    count, last_id = _confirmed(request, "count"), _confirmed(request, "last_id")
    values = {"queue": queue, "n": min(count, BATCH)}
    for dry_run, verify in _passes(client.is_router()):
        with translated(), database_of(client).borrow() as conn, conn.transaction():
            redriven = select(request, ["letter_id"], _REDRIVE, conn, dry_run=dry_run, **values)
            if verify and any(row["letter_id"] > last_id for row in redriven):
                problem = "Some of the confirmed dead letters are gone."
                raise HTTPException(409, f"{problem} {_UNCHANGED}")
    return redirect(request, "/dead", ["redriven"] * len(redriven))
