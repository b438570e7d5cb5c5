"""Reads a job's task name. Any producer can set the header to any JSON value."""

from __future__ import annotations

from collections.abc import Mapping

MAX_SHOWN = 200
"""The number of characters of a task name that listings, logs and spans show."""


def task_name(headers: object) -> str:
    """Return the header `task` if it is a string, and otherwise an empty string."""
    # A worker calls this several times per job, and the test for dict is much the faster one.
    name = headers.get("task") if isinstance(headers, (dict, Mapping)) else None
    return name if isinstance(name, str) else ""


def shown_task(headers: object, payload: object = None) -> str | None:
    """Return the task name, truncated but not escaped. A dead letter has it in its payload."""
    name = task_name(headers)
    if isinstance(payload, Mapping) and payload.get("schema") == "pgq_sql.dead-letter.v1":
        name = name or task_name(payload.get("headers"))
    return name[: MAX_SHOWN - 1] + "…" if len(name) > MAX_SHOWN else name or None
