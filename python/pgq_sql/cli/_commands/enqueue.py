"""`pgq enqueue`."""

import json
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Annotated, Any

import typer

from ..._db._job_options import PER_JOB
from ...client._internal import database_of
from ...errors import PgqError, _fields_of
from ...models import Outcome
from .._command import Invocation, Result, command
from .._input.job_options import EnqueueOptions
from .._input.options import Payload, Queue
from .._input.parsers import Raw
from .._input.payloads import field_values, payload_limit, read_lines, read_payload
from .._output.messages import progress
from .._output.values import pluralize

BATCH = 1000
"""The number of jobs per statement with `--many`."""


@command("producer")
def enqueue(
    ctx: Invocation,
    queue: Queue,
    payload: Payload = None,
    *,
    task: Annotated[
        str | None,
        typer.Option(
            metavar="NAME", help="Run this task. PAYLOAD is an object of its arguments by name."
        ),
    ] = None,
    many: Annotated[
        str | None,
        typer.Option(
            "--many",
            metavar="FILE",
            help="Enqueue a job for each line of JSON in FILE (- for stdin), in one transaction.",
        ),
    ] = None,
    options: EnqueueOptions,
    group_field: Annotated[
        str | None, typer.Option(help="Use this payload field as the group key.")
    ] = None,
    dedup_field: Annotated[
        str | None, typer.Option(help="Use this payload field as the deduplication key.")
    ] = None,
    external_id_field: Annotated[
        str | None, typer.Option(help="Use this payload field as the external id.")
    ] = None,
) -> Result:
    """Add jobs to a queue."""
    if many is not None and payload is not None:
        raise typer.BadParameter("cannot be combined with --many", param_hint="PAYLOAD")
    fields = (
        ("dedup_key", dedup_field, "--dedup-field"),
        ("external_id", external_id_field, "--external-id-field"),
        ("group_key", group_field, "--group-field"),
    )
    for name, field, flag in fields:
        is_unique = name != "group_key"  # several jobs cannot share the value
        if name in options and (field is not None or (is_unique and many is not None)):
            reason = f"cannot be combined with {'--many or ' if is_unique else ''}{flag}"
            raise typer.BadParameter(reason, param_hint="--" + name.replace("_", "-"))
    limit = payload_limit(ctx.connect, queue)
    given = {"PAYLOAD": read_payload(payload, limit)} if many is None else read_lines(many, limit)
    if task is not None:
        options["headers"] = _task_headers(task, options.get("headers"), given)
    per_job = {
        name: field_values(given, field, flag) for name, field, flag in fields if field is not None
    }
    if many is not None:
        results = _enqueue_batches(ctx, queue, given, per_job, options)
        return Result(results, _summary(results))
    options |= {name: values[0] for name, values in per_job.items()}
    job = ctx.client.enqueue(queue, given["PAYLOAD"], **options)
    return Result(job, f"job {job.job_id}: {job.outcome}")


def _task_headers(task: str, headers: Raw | None, payloads: Mapping[str, Raw]) -> Raw:
    """Check the input of a task, and add its name to the headers."""
    if not task:
        raise typer.BadParameter("must not be empty", param_hint="--task")
    for location, payload in payloads.items():
        if not payload.text.lstrip().startswith("{"):
            reason = "with --task, this must be a JSON object of the arguments by name"
            raise typer.BadParameter(reason, param_hint=location)
    text = headers.text.strip() if headers else "{}"
    others = json.loads(text, parse_float=str, parse_int=str)
    if "task" in others:
        raise typer.BadParameter("cannot be combined with the header task", param_hint="--task")
    # The text is extended, so that the numbers in it keep their full precision.
    return Raw(
        f'{text[:-1]}{"," if others else ""}"task": {json.dumps(task, ensure_ascii=False)}}}'
    )


def _enqueue_batches(
    ctx: Invocation,
    queue: str,
    given: Mapping[str, Raw],
    per_job: Mapping[str, list[str]],
    options: Mapping[str, Any],
) -> list[Outcome]:
    """Enqueue the jobs in batches, all in one transaction."""
    client, count = ctx.client, len(given)
    common = {name: value for name, value in options.items() if name not in PER_JOB}
    arrays: dict[str, Any] = {"payloads": list(given.values())}
    arrays |= {PER_JOB[name]: [value] * count for name, value in options.items() if name in PER_JOB}
    for name, values in per_job.items():
        if name in PER_JOB:
            arrays[PER_JOB[name]] = values
        else:
            arrays["items"] = [{name: value} for value in values]
    # A router commits each call, so only a single call is atomic.
    size = count if count > BATCH and client.is_router() else BATCH
    results: list[Outcome] = []
    with (
        progress("enqueued", count, quiet=ctx.as_json) as show,
        database_of(client).transaction() as conn,
    ):
        for first in range(0, count, size):
            batch = {name: values[first : first + size] for name, values in arrays.items()}
            try:
                results += client.enqueue_many(queue, conn=conn, **batch, **common)
            except PgqError as error:
                # The server numbers the items of each batch from 1. Also name the input line.
                if item := _fields_of(error).item:
                    line = list(given)[first + int(item) - 1]
                    error.detail = f"{line}, sent as {error.detail}"
                raise
            show(len(results))
    return [replace(job, ordinal=number) for number, job in enumerate(results, 1)]


def _summary(results: Sequence[Outcome]) -> str:
    line = pluralize(len(results), "job")
    if results:
        low, high = min(job.job_id for job in results), max(job.job_id for job in results)
        line += f": {low}" if low == high else f": {low} to {high}"
    outcomes = Counter(job.outcome for job in results if job.outcome != "inserted")
    return line + "".join(f", {count} {outcome}" for outcome, count in outcomes.items())
