"""Finds the error group that a text copied from the table of `--by-error` stands for."""

import re

import typer

from ...client import Client
from ...filters import JobFilter
from .._output.values import format_cell

ALL = 2**31 - 1
"""The bound with which every job is counted."""
ELLIPSIS = "…"
_ESCAPE = re.compile(r"\\(?:[bfnrt]|u[0-9a-f]{4})")
"""How a table shows a control character."""
_PLAIN_START = re.compile(r"[^#<:\\…]*")
"""The start of a shown pattern that every error of its group contains as it is."""


def with_stored_pattern(client: Client, job_filter: JobFilter) -> JobFilter:
    """Undo the escaping and the truncation with which a table shows the filter's error pattern."""
    text = job_filter.get("error_pattern", "")
    if not _ESCAPE.search(text) and not text.endswith(ELLIPSIS):
        return job_filter
    scope: JobFilter = {**job_filter}
    del scope["error_pattern"]
    retrying = scope.get("state") == "retrying"
    count = client.count_retrying_by_error if retrying else client.count_matching_by_error
    if not retrying and (start := _PLAIN_START.match(text)) and start[0]:
        # Searching for a text costs much less than computing the pattern of every error.
        scope.setdefault("error_has", start[0])
    patterns = {group.pattern or "" for group in count(scope, ALL)}
    found = [pattern for pattern in patterns if _is_shown_as(pattern, text)]
    if text in patterns or not found:
        return job_filter
    if len(found) > 1:
        raise typer.BadParameter(
            f"{len(found)} error groups are shown as this text."
            f" Copy the pattern from: pgq {'jobs' if retrying else 'dead'} --by-error --json",
            param_hint="--error-pattern",
        )
    return {**job_filter, "error_pattern": found[0]}


def _is_shown_as(pattern: str, text: str) -> bool:
    shown = format_cell(pattern)
    return shown == text or (text.endswith(ELLIPSIS) and shown.startswith(text[:-1]))
