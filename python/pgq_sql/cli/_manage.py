"""Commands that change queues and live jobs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, TypeVar

import typer

from .._schema import _install
from ..client._internal import database_of
from ..errors import QueueNotFound
from ..models import Swept
from ._base import (
    FAILED,
    AsJson,
    Dsn,
    Schema,
    Yes,
    confirm,
    open_client,
    warn,
    warn_of_missing_shards,
)
from ._options import integer_option
from ._output import escape, pluralize, print_json, progress
from ._tables import print_table

Key = TypeVar("Key", int, str)
SWEEP_BATCH = 1000
"""The default of `sweep -n`, which is also the SQL function's default."""
Names = Annotated[list[str], typer.Argument(metavar="QUEUE", help="Queue names.")]


def purge(
    queue: Names,
    yes: Yes = False,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Permanently delete the live jobs of queues, except running jobs. Dead jobs are kept."""
    which = ", ".join(queue)
    confirm(f"Permanently delete all live jobs of {which} that are not running?", yes=yes)
    removed = call_for_each(queue, dsn, schema, "purge_queue")
    if as_json:
        print_json([{"queue": name, "removed": count} for name, count in removed])
        return
    for name, count in removed:
        print(f'queue "{name}": {pluralize(count, "job")} removed')


def sweep(
    queue: Annotated[
        str | None, typer.Argument(metavar="QUEUE", help="Default: all queues.")
    ] = None,
    n: Annotated[int, integer_option("Batch size of each task.", "-n", minimum=0)] = SWEEP_BATCH,
    until_done: Annotated[
        bool, typer.Option("--until-done", help="Repeat until no work is left.")
    ] = False,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Run maintenance: expired leases, expired jobs and history. Suitable for cron."""
    done: dict[str, int] = {}
    with (
        open_client(dsn, schema, "admin") as client,
        progress("swept", None, quiet=as_json) as show,
    ):
        if queue is None:
            warn_of_missing_shards(client)
        while True:
            swept = client.sweep(n) if queue is None else client.sweep_queue(queue, n)
            counts = {item.task: item.count for item in swept}
            done = {task: done.get(task, 0) + count for task, count in counts.items()}
            show(sum(done.values()))
            # A count below n means that no queue reached the limit. History counts partitions.
            if not until_done or (max(counts.values()) < max(n, 1) and not counts.get("history")):
                break
    if as_json:
        print_json([Swept(task, count) for task, count in done.items()])
    else:
        print_table(("task", "count"), done.items())


def pause(
    queue: Names,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Pause queues, so that claims return no jobs. Running jobs and enqueue are not affected."""
    changed = _change_queues(queue, dsn, schema, "pause_queue", for_jobs="suspend")
    print_changes("queue", changed, "paused", "was already paused", as_json)


def resume(
    queue: Names,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Resume paused queues. For suspended jobs, see resume-jobs."""
    changed = _change_queues(queue, dsn, schema, "resume_queue", for_jobs="resume-jobs")
    print_changes("queue", changed, "resumed", "was not paused", as_json)


def _change_queues(
    names: list[str], dsn: str, schema: str, method: str, *, for_jobs: str
) -> list[tuple[str, bool]]:
    """Suggest the command `for_jobs` if a queue is missing and the names look like job ids."""
    try:
        return call_for_each(names, dsn, schema, method)
    except QueueNotFound as error:
        if all(name.isdecimal() for name in names):
            hint = f"For job ids, use: pgq {for_jobs} {' '.join(names)}"
            raise QueueNotFound(f"{error}: {error.detail}", hint=hint) from error
        raise


def call_for_each(
    keys: Sequence[Key], dsn: str, schema: str, method: str, **options: object
) -> list[tuple[Key, Any]]:
    """Call a client method for each key in one transaction. Return (key, result) pairs.

    A router commits each call, so an error there is preceded by the keys that were processed.
    """
    results: dict[Key, Any] = {}
    with open_client(dsn, schema, "admin") as client:
        commits_each = len(keys) > 1 and client.is_router()
        try:
            with database_of(client).transaction() as conn:
                # A fixed lock order prevents deadlocks between concurrent commands.
                for key in sorted(set(keys)):
                    results[key] = getattr(client, method)(key, conn=conn, **options)
        except BaseException:
            if commits_each and results:
                warn(f"the router has committed the change for {', '.join(map(str, results))}")
            raise
    return [(key, results[key]) for key in dict.fromkeys(keys)]


def print_outcomes(results: list[tuple[int, str]], successes: set[str], as_json: bool) -> None:
    """Print the outcome for each job. Exit with 1 if any is not a success."""
    if as_json:
        print_json([{"job_id": job_id, "outcome": outcome} for job_id, outcome in results])
    else:
        print_table(("id", "outcome"), results)
    if {outcome for _, outcome in results} - successes:
        raise typer.Exit(FAILED)


def print_changes(
    kind: str, results: list[tuple[str, bool]], if_changed: str, if_unchanged: str, as_json: bool
) -> None:
    """Print whether each queue or schedule was changed."""
    if as_json:
        key = "queue" if kind == "queue" else "name"
        print_json([{key: name, "changed": changed} for name, changed in results])
        return
    for name, changed in results:
        print(f'{kind} "{escape(name)}" {if_changed if changed else if_unchanged}')
