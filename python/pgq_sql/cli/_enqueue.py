"""`pgq enqueue`."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Annotated, Any

import typer

from .._schema import _install
from ..client import Client
from ..client._internal import database_of
from ..errors import PgqError
from ..models import Outcome
from ..words import Backoff, OnDead
from . import _options
from ._base import AsJson, Dsn, Schema, open_client
from ._options import choice_option, duration_option, integer_option
from ._output import pluralize, print_json, progress
from ._parsing import Raw, jitter, json_value
from ._payloads import field_values, payload_limit, read_lines, read_payload

BATCH = 1000
"""The number of jobs per statement with `--many`."""


def enqueue(
    queue: _options.Queue,
    payload: _options.Payload = None,
    many: Annotated[
        str | None,
        typer.Option(
            "--many",
            metavar="FILE",
            help="Enqueue a job for each line of JSON in FILE (- for stdin), in one transaction.",
        ),
    ] = None,
    priority: _options.Priority = None,
    delay: _options.Delay = None,
    run_at: _options.RunAt = None,
    max_attempts: _options.MaxAttempts = None,
    visibility_timeout: _options.VisibilityTimeout = None,
    expires_in: _options.ExpiresIn = None,
    keep_done: _options.KeepDone = None,
    max_run_time: _options.MaxRunTime = None,
    retry_backoff: Annotated[
        Any, choice_option(Backoff, "CURVE", "Backoff: fixed, linear or exponential.")
    ] = None,
    retry_factor: Annotated[float | None, typer.Option(help="Base of exponential backoff.")] = None,
    retry_delay: Annotated[timedelta | None, duration_option("Delay of the first retry.")] = None,
    retry_max_delay: Annotated[timedelta | None, duration_option("Maximum retry delay.")] = None,
    retry_jitter: Annotated[
        Any,
        typer.Option(parser=jitter, metavar="LOW,HIGH", help="Range of a random delay multiplier."),
    ] = None,
    group_key: _options.GroupKey = None,
    group_field: Annotated[
        str | None, typer.Option(help="Use this payload field as the group key.")
    ] = None,
    dedup_key: _options.DedupKey = None,
    dedup_field: Annotated[
        str | None, typer.Option(help="Use this payload field as the deduplication key.")
    ] = None,
    dedup_mode: _options.DedupMode = None,
    dedup_for: _options.DedupFor = None,
    dedup_max_wait: _options.DedupMaxWait = None,
    dedup_aligned: _options.DedupAligned = False,
    dedup_offset: _options.DedupOffset = None,
    suspended: _options.Suspended = False,
    external_id: _options.ExternalId = None,
    external_id_field: Annotated[
        str | None, typer.Option(help="Use this payload field as the external id.")
    ] = None,
    attempt: Annotated[int | None, integer_option("Number of attempts already used.")] = None,
    last_error: Annotated[str | None, typer.Option(help="Error of the last used attempt.")] = None,
    child_results: Annotated[
        Any, typer.Option(parser=json_value, metavar="JSON", help="Outcomes of ended children.")
    ] = None,
    parent_id: Annotated[
        int | None, integer_option("Parent job, which runs after its children have finished.")
    ] = None,
    depends_on: Annotated[
        list[int] | None,
        typer.Option(metavar="ID", help="Wait until this live job is done. Can be repeated."),
    ] = None,
    on_dead: Annotated[
        Any, choice_option(OnDead, "ACTION", "Action if a dependency fails: run, cancel or hold.")
    ] = None,
    headers: _options.Headers = None,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Add a job to a queue, or several jobs with --many."""
    if many is not None and payload is not None:
        raise typer.BadParameter("cannot be combined with --many", param_hint="PAYLOAD")
    if dedup_key is not None and (many is not None or dedup_field is not None):
        raise typer.BadParameter(
            "cannot be combined with --many or --dedup-field", param_hint="--dedup-key"
        )
    if external_id is not None and (many is not None or external_id_field is not None):
        raise typer.BadParameter(
            "cannot be combined with --many or --external-id-field", param_hint="--external-id"
        )
    if group_key is not None and group_field is not None:
        raise typer.BadParameter("cannot be combined with --group-field", param_hint="--group-key")
    limit = payload_limit(dsn, schema, queue)
    given = {"PAYLOAD": read_payload(payload, limit)} if many is None else read_lines(many, limit)
    payloads = list(given.values())
    keys = None if dedup_field is None else field_values(given, dedup_field, "--dedup-field")
    groups = (
        [group_key] * len(payloads)
        if group_field is None
        else field_values(given, group_field, "--group-field")
    )
    columns: dict[str, Sequence[object]] = {}
    if keys is not None:
        columns["dedup_keys"] = keys
    if group_key is not None or group_field is not None:
        columns["group_keys"] = groups
    if external_id_field is not None:
        ids = field_values(given, external_id_field, "--external-id-field")
        columns["items"] = [{"external_id": one} for one in ids]
        external_id = ids[0] if many is None else None
    common: dict[str, Any] = {
        "max_attempts": max_attempts,
        "visibility_timeout": visibility_timeout,
        "expires_in": expires_in,
        "keep_done": keep_done,
        "max_run_time": max_run_time,
        "retry_backoff": retry_backoff,
        "retry_factor": retry_factor,
        "retry_delay": retry_delay,
        "retry_max_delay": retry_max_delay,
        "retry_jitter": retry_jitter,
        "dedup_mode": dedup_mode,
        "dedup_for": dedup_for,
        "dedup_max_wait": dedup_max_wait,
        "dedup_aligned": dedup_aligned or None,
        "dedup_offset": dedup_offset,
        "suspended": suspended or None,
        "attempt": attempt,
        "last_error": last_error,
        "child_results": child_results,
        "parent_id": parent_id,
        "depends_on": depends_on or None,
        "on_dead": on_dead,
    }
    per_job = {"priority": priority, "delay": delay, "run_at": run_at, "headers": headers}
    with open_client(dsn, schema, "producer") as client:
        if many is not None:
            with progress("enqueued", len(payloads), quiet=as_json) as show:
                results = _enqueue_batches(client, queue, given, columns, per_job, common, show)
            _print_summary(results, as_json)
            return
        key = dedup_key if keys is None else keys[0]
        job = client.enqueue(
            queue,
            payloads[0],
            group_key=groups[0],
            dedup_key=key,
            external_id=external_id,
            **per_job,
            **common,
        )
    if as_json:
        print_json(job)
    else:
        print(f"job {job.job_id}: {job.outcome}")


def _enqueue_batches(
    client: Client,
    queue: str,
    given: Mapping[str, Raw],
    columns: Mapping[str, Sequence[object]],
    per_job: dict[str, Any],
    common: dict[str, Any],
    show: Callable[[int], None],
) -> list[Outcome]:
    """Enqueue the jobs in batches, all in one transaction."""
    results: list[Outcome] = []
    payloads = list(given.values())
    plural = {"priority": "priorities", "delay": "delays", "run_at": "run_ats"}
    per_job = {
        plural.get(name, name): value for name, value in per_job.items() if value is not None
    }
    # A router commits each call, so only a single call is atomic.
    size = len(payloads) if len(payloads) > BATCH and client.is_router() else BATCH
    with database_of(client).transaction() as conn:
        for first in range(0, len(payloads), size):
            batch = payloads[first : first + size]
            arrays: dict[str, Any] = {name: [value] * len(batch) for name, value in per_job.items()}
            arrays |= {name: values[first : first + size] for name, values in columns.items()}
            try:
                results += client.enqueue_many(queue, batch, conn=conn, **arrays, **common)
            except PgqError as error:
                # The server counts the items of one batch.
                if item := re.fullmatch(r"item (\d+)(.*)", error.detail or "", re.DOTALL):
                    error.detail = list(given)[first + int(item[1]) - 1] + item[2]
                    error.hint = error.hint and error.hint.replace("element of items", "line")
                raise
            show(len(results))
    return [replace(job, ordinal=number) for number, job in enumerate(results, 1)]


def _print_summary(results: Sequence[Outcome], as_json: bool) -> None:
    if as_json:
        print_json(results)
        return
    line = pluralize(len(results), "job")
    if results:
        low, high = min(job.job_id for job in results), max(job.job_id for job in results)
        line += f": {low}" if low == high else f": {low} to {high}"
    outcomes = Counter(job.outcome for job in results)
    line += "".join(
        f", {count} {outcome}" for outcome, count in outcomes.items() if outcome != "inserted"
    )
    print(line)
