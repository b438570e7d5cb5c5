"""The steps, waits and signals on the page of a job, and the action that reopens a step."""

from __future__ import annotations

from starlette.requests import Request
from starlette.responses import Response

from ..._sql_interface._catalog import FUNCTIONS
from ...client._views import AFTER_REDRIVE, SLEEP_OUTCOMES
from .._common._outcomes import Result
from .._common._queries import Row, client_of, integer, json_column, select
from .._common._render import url
from .._forms._confirmation import ask

LISTED = 100
VALUE_LENGTH = 1000

_STEPS = """(
  select *, count(*) over () as total,
    bool_or(kind = 'signal') over (partition by coalesce(signal, name)) as has_signal
  from {schema}.get_steps(%(id)s::bigint)
  where kind <> 'failure'
  order by outcome = 'waiting' desc, created_at desc, name desc
  limit %(n)s::integer) s
order by created_at, name"""
_COLUMNS = ("kind", "name", "outcome", "signal", "deadline", "created_at", "total", "has_signal")

_FAILURES = """(
  select *, count(*) over () as total from {schema}.get_step_failures(%(id)s::bigint)
  order by outcome = 'saved', failed_at desc, name desc
  limit %(n)s::integer) f
order by failed_at, name"""
_FAILURE_COLUMNS = (*FUNCTIONS["get_step_failures"].columns, "total")


def latest_steps(request: Request, job_id: int) -> list[Row]:
    """Return a job's unfinished waits and latest other rows. Hidden values stay in the database."""
    value = json_column(request, "value", VALUE_LENGTH)
    steps = select(request, [*_COLUMNS, value], _STEPS, id=job_id, n=LISTED)
    waits = {step["name"]: step for step in steps if step["kind"] == "wait"}
    for step in waits.values():
        step.update(signals=[step["signal"]], is_open=step["outcome"] == "waiting")
    if waits:
        for wait in client_of(request).get_waits(job_id):
            if found := waits.get(wait.name):
                if found["outcome"] != "signalled":
                    found["signals"] = wait.signals
                if wait.sleep:
                    outcome = found["outcome"]
                    found.update(kind="sleep", outcome=SLEEP_OUTCOMES.get(outcome, outcome))
    return steps


def latest_failures(request: Request, job_id: int) -> list[Row]:
    """Return the latest steps that have failed attempts. Saved steps are omitted first."""
    data = json_column(request, "data", VALUE_LENGTH)
    columns = [data if name == "data" else name for name in _FAILURE_COLUMNS]
    rows = select(request, columns, _FAILURES, id=job_id, n=LISTED)
    return [{**row, "after_redrive": AFTER_REDRIVE[row["followed"]]} for row in rows]


def ask_reopen(request: Request) -> Response:
    """Ask whether to reopen the step that the URL names."""
    job_id = integer("The job id", request.path_params["job_id"])
    return ask(
        request,
        "Reopen this step?",
        {"job": f"#{job_id}", "step": request.query_params.get("name", "")},
        url(request, f"/jobs/{job_id}"),
        button="Reopen step",
        effect="The step gets new attempts in the job's next run. A dead job also needs a redrive.",
        warning="Steps that were saved after the failure, such as a compensation, stay saved.",
    )


def reopen(request: Request) -> Result:
    """Give a step new attempts."""
    job_id = integer("The job id", request.path_params["job_id"])
    name = request.query_params.get("name", "")
    outcome = client_of(request).reopen_step(job_id, name)
    path = "/jobs" if outcome == "gone" else f"/jobs/{job_id}"
    shown = outcome if outcome in ("gone", "running") else f"step {outcome}"
    return Result({"job": job_id, "step": name}, [(shown, job_id)], path)
