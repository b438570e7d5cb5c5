"""The steps, waits and signals on the page of a job."""

from __future__ import annotations

from starlette.requests import Request

from ...client._views import SLEEP_OUTCOMES
from .._common._queries import Row, client_of, has_release, select

LISTED = 100
VALUE_LENGTH = 1000

_STEPS = """(
  select *, count(*) over () as total,
    bool_or(kind = 'signal') over (partition by coalesce(signal, name)) as has_signal
  from {schema}.get_steps(%(id)s::bigint)
  order by outcome = 'waiting' desc, created_at desc, name desc
  limit %(n)s::integer) s
order by created_at, name"""
_COLUMNS = ("kind", "name", "outcome", "signal", "deadline", "created_at", "total", "has_signal")


def latest_steps(request: Request, job_id: int) -> list[Row]:
    """Return a job's unfinished waits and latest other rows. Hidden values stay in the database."""
    if not has_release(request, "0003"):
        return []
    hidden = request.state.hide_payloads
    value = "null::text" if hidden else f"left(value::text, {VALUE_LENGTH + 1})"
    steps = select(request, [*_COLUMNS, f"{value} as value"], _STEPS, id=job_id, n=LISTED)
    waits = {step["name"]: step for step in steps if step["kind"] == "wait"}
    for step in waits.values():
        step.update(signals=[step["signal"]], is_open=step["outcome"] == "waiting")
    if waits and has_release(request, "0004"):
        for wait in client_of(request).get_waits(job_id):
            if found := waits.get(wait.name):
                if found["outcome"] != "signalled":
                    found["signals"] = wait.signals
                if wait.sleep:
                    outcome = found["outcome"]
                    found.update(kind="sleep", outcome=SLEEP_OUTCOMES.get(outcome, outcome))
    return steps
