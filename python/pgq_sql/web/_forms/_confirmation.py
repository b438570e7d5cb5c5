"""The page that asks the user to confirm an action, and the check of the answer."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from itertools import accumulate, pairwise

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from ..._db._conninfo import Connection
from ..._sql_interface._action_outcomes import ACTION_OUTCOMES, CHANGED
from ..._text._task_names import MAX_SHOWN
from ...client._internal import database_of
from ...errors import translated
from .._access._security import MAX_BODY_BYTES
from .._common._format import jobs
from .._common._outcomes import Outcome, messages, summaries
from .._common._queries import client_of, integer
from .._common._render import render
from ._actions import JOB_ACTIONS
from ._effects import PAYLOAD_LENGTH, effects_of, first_jobs

_LISTED_BYTES = MAX_BODY_BYTES - 1024
"""The space for the ids of the confirmed jobs. A form that needs more has only their number."""

UNCHANGED = "No job was changed. Go back and confirm again."


class Unconfirmed(HTTPException):
    """An action was not applied, because it would have changed jobs that were not confirmed."""

    def __init__(self, problem: str) -> None:
        super().__init__(409, f"{problem}. {UNCHANGED}")


def ask(
    request: Request,
    question: str,
    subject: Mapping[str, object],
    back: str,
    *,
    button: str | None,
    effect: str = "",
    warning: str = "",
    notes: Sequence[str] = (),
    fields: Mapping[str, object] | None = None,
    needs_time: bool = False,
    dependents: str = "",
    terms: Sequence[str] = (),
    job_ids: Sequence[int] = (),
) -> Response:
    """Return a confirmation page. Without a `button`, it explains why there is nothing to do.

    The page shows the first of `job_ids`, or else the job that the path names.
    """
    if not job_ids and "job_id" in request.path_params:
        job_ids = [int(request.path_params["job_id"])]
    return render(
        request,
        "confirm",
        live=False,
        question=question,
        subject=subject,
        terms=terms,
        back=back,
        button=button,
        effect=effect,
        warning=warning,
        notes=notes,
        fields=fields or {},
        needs_time=needs_time,
        dependents=dependents,
        jobs=first_jobs(request, job_ids),
        total=len(job_ids),
        task_length=MAX_SHOWN,
        preview=PAYLOAD_LENGTH,
    )


def ask_about_jobs(
    request: Request,
    name: str,
    outcomes: Sequence[Outcome],
    subject: Mapping[str, object],
    back: str,
    notes: Sequence[str] = (),
    *,
    effect: str = "",
    terms: Sequence[str] = (),
) -> Response:
    """Return a confirmation page for the outcomes of a dry run. `terms` are those of its filter."""
    action, success = JOB_ACTIONS[name], ACTION_OUTCOMES[name]
    ids = [job_id for outcome, job_id in outcomes if outcome == success and job_id]
    skipped = summaries(one for one in outcomes if one[0] not in CHANGED)
    fields = {"count": len(ids), "first_id": min(ids, default=0), "last_id": max(ids, default=0)}
    effects = effects_of(request, name, ids, outcomes)
    warnings = [f"Warning: {text}" for text in request.state.server_warnings]
    return ask(
        request,
        f"{effects.button}?" if ids else f"No jobs to {name}",
        subject,
        back,
        button=effects.button if ids else None,
        effect=effect or action.effect,
        warning=effects.warning,
        needs_time=action.needs_time,
        dependents=effects.dependents,
        job_ids=ids,
        terms=terms,
        notes=[*warnings, *messages(skipped), *notes],
        fields={**fields, "confirmed": _listed(ids)},
    )


def _listed(ids: Sequence[int]) -> str:
    """Return the differences between the sorted ids, which are much shorter than the ids."""
    text = " ".join(str(high - low) for low, high in pairwise([0, *sorted(ids)]))
    return text if len(text) <= _LISTED_BYTES else ""


def confirmed_number(request: Request, name: str) -> int:
    """Return a number that the confirmation page put in its form."""
    return integer(name, request.state.form.get(name, ""))


def confirmed_ids(request: Request) -> set[int]:
    """Return the ids of the confirmed jobs, or none if the form does not list them."""
    differences = request.state.form.get("confirmed", "").split()
    return set(accumulate(integer("confirmed", one) for one in differences))


def check_confirmed(
    request: Request, name: str, outcomes: Sequence[Outcome], named: int = 0
) -> None:
    """Raise Unconfirmed if an action changes jobs that the user did not confirm.

    `named` is the number of jobs that the path names, which need no count in the form.
    """
    changed = {job_id for outcome, job_id in outcomes if outcome == ACTION_OUTCOMES[name]}
    count, listed = max(confirmed_number(request, "count"), named), confirmed_ids(request)
    if len(changed) > count:
        problem = f"the action now applies to {len(changed):,}"
    elif listed and not changed <= listed:
        problem = f"the action now also applies to {jobs(len(changed - listed))} that you did not"
    else:
        return
    raise Unconfirmed(f"You confirmed {jobs(count)}, but {problem}")


def apply_checked(
    request: Request,
    change: Callable[[Connection, bool], list[Outcome]],
    check: Callable[[list[Outcome]], None],
) -> list[Outcome]:
    """Call `change(conn, dry_run)`, and keep its effect only if `check` accepts the outcomes.

    A router cannot roll a call back, so there a dry run is checked instead of the change.
    """
    client = client_of(request)
    is_router = client.is_router()
    for dry_run in (True, False) if is_router else (False,):
        with translated(), database_of(client).borrow() as conn, conn.transaction():
            outcomes = change(conn, dry_run)
            if dry_run or not is_router:
                check(outcomes)
    return outcomes
