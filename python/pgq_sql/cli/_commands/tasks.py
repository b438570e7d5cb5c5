"""The command `tasks`."""

from dataclasses import replace
from datetime import timedelta
from typing import Annotated, Any

import typer

from ...client._figures import Figures
from ...models import CrashingJob, TaskStats
from .._command import Invocation, Result, command
from .._input.options import duration_option
from .._output.tables import UNKNOWN, Table

HEADINGS = (
    *("queue", "task", "queued", "running", "retrying", "dead"),
    *("completed", "failed", "avg run", "max run", "note"),
)

JSON_BOUND = 1000
"""The bound of the counts of a large queue in JSON. Programs rely on lower bounds there."""


@command("observer")
def tasks(
    ctx: Invocation,
    queue: Annotated[str | None, typer.Argument(help="Queue name. Default: all.")] = None,
    period: Annotated[
        timedelta | None,
        duration_option("Time that completed, failed and run times cover, up to 1h. Default: 1h."),
    ] = None,
) -> Result:
    """Show the jobs, failures and run times of each task."""
    figures = Figures(ctx.client, stop_at=JSON_BOUND if ctx.as_json else None, queues=[queue])
    found = []
    for stats, counts in figures.tasks(queue, period):
        numbers: dict[str, Any] = {name: int(count) for name, count in counts.items()}
        found.append(replace(stats, **numbers))
    crashes = figures.crashes()
    rows = (
        (
            *(one.queue, one.task or "(other jobs)"),
            *(one.queued, one.running, one.retrying, one.dead, one.completed, one.failed),
            *(UNKNOWN if time is None else time for time in (one.avg_run, one.max_run)),
            _note(one, crashes.get((one.queue, one.task))),
        )
        for one in found
    )
    empty = "no task has live or dead jobs, or has run in this period"
    optional = ("max run", "running", "avg run")
    return Result(found, Table(HEADINGS, rows, if_empty=empty, optional=optional))


def _note(stats: TaskStats, crashing: CrashingJob | None) -> str:
    notes = [] if stats.exact else ["estimate"]
    if crashing:
        notes.append(f"job {crashing.job_id} crashed {crashing.crashes} times")
    return ", ".join(notes)
