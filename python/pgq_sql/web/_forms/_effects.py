"""Tells a confirmation page which jobs an action changes, and what else follows from it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from starlette.requests import Request

from .._common._format import jobs
from .._common._options import follow_up_warning
from .._common._outcomes import Outcome
from .._common._queries import Row, client_of, json_column, select, task_column
from ._actions import JOB_ACTIONS, dependent_outcome

PAYLOAD_LENGTH = 200
_SHOWN = 5
_MAX_DEPENDENTS = 1000
"""A dry run lists only this many dependents."""


@dataclass(frozen=True)
class Effects:
    """The texts of a confirmation that depend on its jobs."""

    button: str
    warning: str
    dependents: str


def first_jobs(request: Request, ids: Sequence[int]) -> list[Row]:
    """Return the first of these jobs, with their tasks and arguments unless those are hidden."""
    columns = ["job_id", task_column(request), json_column(request, "payload", PAYLOAD_LENGTH)]
    source = "unnest(%(ids)s::bigint[]) id, {schema}.get_job(id) where job_id is not null"
    return select(request, columns, source, ids=list(ids[:_SHOWN])) if ids else []


def effects_of(
    request: Request, name: str, ids: Sequence[int], outcomes: Sequence[Outcome]
) -> Effects:
    """Describe an action on the jobs `ids`, given all the `outcomes` of its dry run."""
    if name == "cancel":
        return _of_cancel(request, ids)
    button = f"{name.capitalize()} {jobs(len(ids))}"
    warnings = [JOB_ACTIONS[name].warning, follow_up_warning(request, name, ids)]
    if name == "discard":
        warnings.append(_group_warning(request, ids))
    cause = "the cancellation has ended" if name == "restore" else "the failure has cancelled"
    dependents = ""
    if count := sum(outcome == dependent_outcome(name) for outcome, _ in outcomes):
        dependents = (
            f"This also restores {_bound(count)}{jobs(count)} that {cause}."
            " A restored job waits for its dependencies again."
        )
    return Effects(button, " ".join(filter(None, warnings)), dependents)


def _of_cancel(request: Request, ids: Sequence[int]) -> Effects:
    counts = Counter(client_of(request).preview_cancel(ids).values())
    button, dependents = f"Cancel {jobs(len(ids))}", ""
    if count := counts["dependent"]:
        button += f" and {_bound(count)}{count:,} dependent{'' if count == 1 else 's'}"
        dependents = (
            f"This also cancels {_bound(count)}{jobs(count)} that cannot run without"
            f" {'this one' if len(ids) == 1 else 'these'}."
        )
    if count := counts["runs"]:
        dependents += (
            f" This lets {_bound(count)}{jobs(count)} run without waiting for"
            f" {'this one' if len(ids) == 1 else 'these'}, which a restore cannot undo."
        )
    subject = "This job" if len(ids) == 1 else "These jobs"
    if not counts["deleted"]:
        warning = f"{subject} can be restored until keep_done has passed."
    elif not counts["kept"]:
        warning = f"{subject} cannot be restored, because keep_done is 0."
    else:
        warning = (
            f"{jobs(counts['deleted'])} cannot be restored, because keep_done is 0."
            " The others can, until their keep_done has passed."
        )
    return Effects(button, warning, dependents.strip())


def _group_warning(request: Request, ids: Sequence[int]) -> str:
    source = "{schema}.blocked_groups() where job_id = any (%(ids)s::bigint[])"
    count = len(select(request, ["job_id"], source, ids=list(ids)))
    if not count:
        return ""
    return (
        f"{jobs(count)} {'blocks its group' if count == 1 else 'block their groups'}."
        " Once no dead job blocks a group, its later jobs run. To keep the order, redrive instead."
    )


def _bound(count: int) -> str:
    return "at least " if count >= _MAX_DEPENDENTS else ""
