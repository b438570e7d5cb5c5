"""Commands that change live and finished jobs, and release dedup keys."""

from collections.abc import Mapping
from typing import Annotated, Any

import typer

from ..._sql_interface._action_outcomes import ACTION_OUTCOMES
from ...filters import JobFilter
from ...words import JobAction
from .._command import Invocation, Result, command
from .._input.filters import A_FILTER, Filter, FilterWithoutState, check_selection
from .._input.options import DryRun, Queue, Yes, duration_option, id_argument, timestamp_option
from .._operations.changes import (
    NO_CHANGE_NEEDED,
    call_for_each,
    cancelled_among,
    change_matching,
    note_waiting_jobs,
)
from .._output.messages import print_note
from .._output.tables import Table

JobIds = Annotated[list[int], id_argument("Job ids.")]
OptionalIds = Annotated[list[int] | None, id_argument("Job ids.")]
Cascade = Annotated[bool, typer.Option("--cascade", help="Also cancel their descendants.")]


@command("admin")
def cancel(
    ctx: Invocation,
    job_ids: OptionalIds = None,
    *,
    job_filter: Filter,
    cascade: Cascade = False,
    yes: Yes = False,
    dry_run: DryRun = False,
) -> Result:
    """Cancel live jobs, including running ones.

    The handler of a running job may continue, because a worker cannot stop a thread.

    Exit with 1 if any is not cancelled.
    """
    options = {"cascade": True} if cascade else {}
    return _change(ctx, "cancel", job_ids, job_filter, dry_run, yes=yes, **options)


@command("admin")
def promote(
    ctx: Invocation, job_ids: OptionalIds = None, *, job_filter: Filter, dry_run: DryRun = False
) -> Result:
    """Make scheduled or retrying jobs due now.

    Exit with 1 if any cannot run.
    """
    return _change(ctx, "promote", job_ids, job_filter, dry_run)


@command("admin")
def reschedule(
    ctx: Invocation,
    job_ids: OptionalIds = None,
    *,
    run_at: Annotated[Any, timestamp_option("The new time, such as 2030-01-31T12:00:00Z.")] = None,
    delay: Annotated[Any, duration_option("The new time, as a delay from now.")] = None,
    job_filter: Filter,
    dry_run: DryRun = False,
) -> Result:
    """Move jobs to an earlier or later time.

    Exit with 1 if any is running or not live.
    """
    if (run_at is None) == (delay is None):
        raise typer.BadParameter("specify exactly one of --run-at or --delay")
    return _change(ctx, "reschedule", job_ids, job_filter, dry_run, run_at=run_at, delay=delay)


@command("admin")
def suspend(
    ctx: Invocation, job_ids: OptionalIds = None, *, job_filter: Filter, dry_run: DryRun = False
) -> Result:
    """Keep jobs from being claimed until resume-jobs.

    Exit with 1 if any is not suspended.
    """
    return _change(ctx, "suspend", job_ids, job_filter, dry_run)


@command("admin")
def resume_jobs(
    ctx: Invocation,
    job_ids: OptionalIds = None,
    *,
    job_filter: FilterWithoutState,
    dry_run: DryRun = False,
) -> Result:
    """Resume suspended jobs.

    Exit with 1 if any does not exist.
    """
    return _change(ctx, "resume", job_ids, job_filter, dry_run)


@command("admin")
def reconfigure(
    ctx: Invocation, job_ids: OptionalIds = None, *, job_filter: Filter, dry_run: DryRun = False
) -> Result:
    """Give jobs their queue's current settings.

    This applies to live jobs, dead jobs and dead letters. Their own settings stay.
    """
    check_selection({"ids": job_ids, A_FILTER: job_filter}, {})
    selection: JobFilter = {"ids": job_ids} if job_ids else job_filter
    return change_matching(ctx, "reconfigure", selection, dry_run=dry_run)


def _change(
    ctx: Invocation,
    action: JobAction,
    job_ids: list[int] | None,
    job_filter: JobFilter,
    dry_run: bool,
    *,
    yes: bool = True,
    **options: Any,
) -> Result:
    """Apply an action to ids or a filter. `options` are further arguments of the client method."""
    check_selection({"ids": job_ids, A_FILTER: job_filter}, {"--dry-run": dry_run})
    if not job_ids:
        return change_matching(ctx, action, job_filter, dry_run=dry_run, confirmed=yes, **options)
    results = call_for_each(ctx.client, action, job_ids, **options)
    if action == "promote":
        note_waiting_jobs(ctx.client, [one for one in results if results[one] == "promoted"])
    if "has children" in results.values():
        print_note("To cancel a job with its unfinished children, pass --cascade.")
    return _outcomes(results, ACTION_OUTCOMES[action], *NO_CHANGE_NEEDED.get(action, ()))


def _outcomes(results: Mapping[int, str], *successes: str) -> Result:
    """Report the outcome for each job. The command fails if any outcome is not a success."""
    return Result(
        [{"job_id": job_id, "outcome": outcome} for job_id, outcome in results.items()],
        Table(("id", "outcome"), results.items()),
        failed=any(outcome not in successes for outcome in results.values()),
    )


@command("admin")
def restore(ctx: Invocation, job_ids: JobIds) -> Result:
    """Return cancelled jobs to their queues.

    Also restore the descendants and dependents that were cancelled with or because of them.
    Exit with 1 if any job cannot be restored, such as one that is not cancelled or not in history.
    """
    cancelled = cancelled_among(ctx.client, job_ids)
    results = call_for_each(ctx.client, "restore_job", job_ids)
    # A dependent returns with an earlier job of the list, so its own call finds it live.
    results |= {job_id: "restored" for job_id in cancelled if results[job_id] == "live"}
    return _outcomes(results, "restored", "suspended")


@command("admin")
def dead_letter(
    ctx: Invocation,
    job_ids: JobIds,
    error: Annotated[str, typer.Option("--error", help="Error text to record.")] = "failed",
) -> Result:
    """Dead-letter jobs that are not running.

    Exit with 1 if any is running or not live.
    """
    return _outcomes(call_for_each(ctx.client, "dead_letter_job", job_ids, error=error), "dead")


@command("admin")
def discard_done(ctx: Invocation, job_ids: JobIds) -> Result:
    """Permanently delete done or cancelled jobs.

    Exit with 1 if any is not in history.
    """
    return _outcomes(call_for_each(ctx.client, "discard_done", job_ids), "discarded")


@command("admin")
def release_key(
    ctx: Invocation,
    queue: Queue,
    key: Annotated[str, typer.Argument(metavar="KEY", help="The dedup key.")],
) -> Result:
    """Free a dedup key for the next enqueue.

    Exit with 1 if it was not held.
    """
    released = ctx.client.release_dedup_key(queue, key)
    text = "key released" if released else "the key is not held"
    value = {"queue": queue, "dedup_key": key, "released": released}
    return Result(value, text, failed=not released)
