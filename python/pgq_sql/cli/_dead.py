"""Commands that redrive, discard and skip dead jobs."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Annotated, TypeVar

import typer

from .._db._caller_transaction import Joinable
from .._schema import _install
from ..client import Client
from ..client._internal import database_of
from ..filters import JobFilter
from ..models import Letter, Outcome
from ..words import State
from . import _options
from ._base import FAILED, AsJson, Dsn, Schema, Yes, confirm, open_client
from ._bulk import FILTER, DryRun, change_matching, check_selection
from ._failures import note_dead_letters
from ._filter import filter_options
from ._options import integer_option
from ._output import pluralize, print_json, progress
from ._parsing import integer
from ._tables import print_table

Item = TypeVar("Item", Outcome, Letter)

BATCH = 10_000
"""The number of jobs to redrive per statement, so that progress can be shown.

Smaller batches are slower: each statement scans past the rows that earlier statements of the same
transaction deleted.
"""

Limit = Annotated[
    int | None,
    integer_option("Maximum number of jobs, oldest first. Default: all.", "-n", minimum=0),
]
DeadIds = Annotated[
    list[int] | None, typer.Argument(parser=integer(), metavar="ID", help="Ids of dead jobs.")
]


@filter_options(without=("state",))
def redrive(
    dead_ids: DeadIds = None,
    *,
    job_filter: JobFilter,
    letters: Annotated[
        str | None,
        typer.Option(help="Replay this dead-letter queue into the jobs' original queues."),
    ] = None,
    n: Limit = None,
    dry_run: DryRun = False,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Requeue dead jobs and reset their attempts."""
    check_selection(
        {"ids": dead_ids, "--letters": letters, FILTER: job_filter}, {"-n": n is not None}
    )
    queue = job_filter.get("queue")
    with open_client(dsn, schema, "admin") as client:
        if letters is not None:
            _replay(client, letters, n, dry_run, as_json)
            return
        if job_filter:
            note_dead_letters(client, queue, "To replay that queue: pgq redrive --letters")
        if job_filter.keys() - {"queue"}:
            change_matching(client, "redrive", job_filter, dry_run=dry_run, as_json=as_json, n=n)
            return
        if dead_ids or dry_run:
            results = client.redrive(dead_ids or None, queue=queue, n=n, dry_run=dry_run)
        else:
            results = _in_batches(
                client,
                "redriven",
                _count(client, queue, "dead", n),
                lambda size, conn: client.redrive(queue=queue, n=size, conn=conn),
                quiet=as_json,
            )
    if as_json:
        print_json(results)
    else:
        would = "would be " if dry_run else ""
        rows = ((item.job_id, would + item.outcome) for item in results)
        print_table(("id", "outcome"), rows, if_empty="no dead jobs")


def _replay(client: Client, letters: str, n: int | None, dry_run: bool, as_json: bool) -> None:
    if dry_run:
        results = client.redrive_queue(letters, n, dry_run=True)
    else:
        results = _in_batches(
            client,
            "replayed",
            _count(client, letters, "ready", n),
            lambda size, conn: client.redrive_queue(letters, size, conn=conn),
            quiet=as_json,
        )
    if as_json:
        print_json(results)
    else:
        names = ("letter", "would come back in") if dry_run else ("letter", "queue", "new id")
        rows = ((item.letter_id, item.queue, item.job_id)[: len(names)] for item in results)
        print_table(names, rows, if_empty="no dead letters")


@filter_options(without=("state",))
def discard(
    dead_ids: DeadIds = None,
    *,
    job_filter: JobFilter,
    n: Limit = None,
    yes: Yes = False,
    dry_run: DryRun = False,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Permanently delete dead jobs."""
    check_selection(
        {"ids": dead_ids, FILTER: job_filter}, {"-n": n is not None, "--dry-run": dry_run}
    )
    queue = job_filter.get("queue")
    if dry_run or job_filter.keys() - {"queue"}:
        with open_client(dsn, schema, "admin") as client:
            note_dead_letters(client, queue)
            change_matching(
                client, "discard", job_filter, dry_run=dry_run, as_json=as_json, n=n, confirmed=yes
            )
        return
    if queue is not None:
        which = "all dead jobs" if n is None else f"the first {n} dead jobs"
        confirm(f"Permanently delete {which} of {queue}?", yes=yes)
    with open_client(dsn, schema, "admin") as client:
        if job_filter:
            note_dead_letters(client, queue)
        count = client.discard_dead(dead_ids or None, queue=queue, n=n)
    if as_json:
        print_json({"discarded": count})
    else:
        print(f"{pluralize(count, 'dead job')} discarded")


def _count(client: Client, queue: str | None, state: State, n: int | None) -> int:
    """Return the number of matching jobs, capped at `n`."""
    results = client.count_jobs(queue=queue, state=state)
    count = sum(item.count for item in results)
    return count if n is None else min(count, n)


def _in_batches(
    client: Client,
    label: str,
    total: int,
    step: Callable[[int, Joinable], list[Item]],
    *,
    quiet: bool,
) -> list[Item]:
    """Call `step` in batches until `total` jobs are processed, all in one transaction."""
    results: list[Item] = []
    # A router commits each call, so only a single call is atomic.
    limit = total if total > BATCH and client.is_router() else BATCH
    with (
        progress(label, total, quiet=quiet) as show,
        database_of(client).transaction() as conn,
    ):
        while len(results) < total:
            size = min(total - len(results), limit)
            batch = step(size, conn)
            results += batch
            show(len(results))
            if len(batch) < size:
                break
    return [replace(item, ordinal=number) for number, item in enumerate(results, 1)]


def unblock(
    queue: _options.Queue,
    group: Annotated[str, typer.Argument(metavar="GROUP", help="Key of the blocked group.")],
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Let a blocked group continue without its dead jobs. Exit with 1 if it was not blocked."""
    with open_client(dsn, schema, "admin") as client:
        count = client.unblock_group(queue, group)
    if as_json:
        print_json({"queue": queue, "group_key": group, "unblocked": count})
    elif count:
        print(f"group unblocked, skipping {pluralize(count, 'dead job')}")
    else:
        print("the group is not blocked")
    if not count:
        raise typer.Exit(FAILED)
