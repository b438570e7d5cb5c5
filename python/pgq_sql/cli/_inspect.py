"""Commands that list queues and blocked groups."""

from __future__ import annotations

import math
from datetime import timedelta
from typing import Annotated, Any

from psycopg.errors import UndefinedTable

from .._db._statements import LONGEST_MS
from .._schema import _install
from ..client import Client
from ..client._internal import database_of
from ..errors import NotAllowed
from ._base import AsJson, Dsn, Schema, open_client
from ._options import integer_option
from ._output import format_cell, print_json, truncate
from ._tables import print_table

QUEUE_COLUMNS = (
    "queue",
    "paused",
    "max_attempts",
    "visibility_timeout",
    "retry_backoff",
    "retry_factor",
    "retry_delay",
    "retry_max_delay",
    "retry_jitter",
    "expires_in",
    "keep_done",
    "keep_dead",
    "dead_letter_queue",
    "policy",
    "max_running",
    "rate_limit",
    "rate_interval",
    "group_limit",
    "dead_group",
    "notify",
    "max_payload",
    "created_at",
)
"""All columns of the view, for JSON. The table shows only those that commonly differ."""
TABLE_COLUMNS = (
    "queue",
    "paused",
    "max_attempts",
    "visibility_timeout",
    "retry_backoff",
    "retry_delay",
    "expires_in",
    "keep_done",
    "keep_dead",
    "dead_letter_queue",
)

NO_QUEUES = "no queues yet; create one with: pgq create NAME"

After = Annotated[int, integer_option("Start after this job id, for paging.", minimum=0)]
Limit = Annotated[int, integer_option("Maximum number of jobs to list.", "-n", minimum=0)]


def queues(dsn: Dsn = "", schema: Schema = _install.SCHEMA, as_json: AsJson = False) -> None:
    """List the queues and their settings."""
    with open_client(dsn, schema, "observer") as client:
        columns = ", ".join(_AS_SECONDS.get(name, name) for name in QUEUE_COLUMNS)
        found = database_of(client).query(f"select {columns} from {{schema}}.queues order by queue")  # noqa: S608
        options = _queue_options(client)
    rows = [
        {name: _setting(name, value) for name, value in zip(QUEUE_COLUMNS, row, strict=True)}
        | options.get(row[0], {})
        for row in found
    ]
    if as_json:
        print_json(rows)
        return
    shown = [*TABLE_COLUMNS, *sorted({name for given in options.values() for name in given})]
    names = [name.replace("_", " ") for name in shown]
    print_table(
        names,
        ([row.get(name) for name in shown] for row in rows),
        if_empty=NO_QUEUES,
        optional=names[:0:-1],
    )


def _queue_options(client: Client) -> dict[str, dict[str, object]]:
    """Return the options that are set, by queue."""
    query = (
        "select queue, name, value, case name when 'max_run_time'"
        " then extract(epoch from (value ->> 0)::interval)::double precision end"
        " from {schema}.queue_options order by name"
    )
    try:
        rows = database_of(client).query(query)
    except (UndefinedTable, NotAllowed):  # schema 0001, or only the privileges of that release
        return {}
    options: dict[str, dict[str, object]] = {}
    for queue, name, value, seconds in rows:
        setting = value if seconds is None else timedelta(seconds=seconds)
        options.setdefault(queue, {})[name] = setting
    return options


# psycopg cannot load an infinite interval, so these columns are read as seconds.
_AS_SECONDS = {
    name: f"extract(epoch from {name})::double precision" for name in ("keep_done", "keep_dead")
}


def _setting(name: str, value: Any) -> object:
    if name in _AS_SECONDS:
        forever = LONGEST_MS / 1000 if name == "keep_dead" else math.inf
        return timedelta.max if value >= forever else timedelta(seconds=value)
    if name == "retry_jitter":
        return [float(value.lower), float(value.upper)]
    return value


def _first_line(error: str | None) -> str:
    return truncate(format_cell((error or "").partition("\n")[0]))


def blocked(
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """List the groups that are blocked by a dead job."""
    with open_client(dsn, schema, "observer") as client:
        found = client.blocked_groups()
    if as_json:
        print_json(found)
        return
    print_table(
        ("queue", "group", "dead job", "died at", "error"),
        (
            (item.queue, item.group_key, item.job_id, item.dead_at, _first_line(item.error))
            for item in found
        ),
        if_empty="no group is blocked",
        optional=("died at",),
    )
