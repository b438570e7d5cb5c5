"""Finds the error group that a text copied from `pgq dead --by-error` stands for."""

import shlex

import typer

from ...client import Client
from ...filters import JobFilter
from .._output.messages import print_note
from .._output.values import format_cell

ALL = 2**31 - 1
"""The bound with which every dead job is counted."""
ELLIPSIS = "…"


def with_stored_pattern(client: Client, job_filter: JobFilter) -> JobFilter:
    """Undo the escaping and the truncation with which a table shows the filter's error pattern."""
    text = job_filter.get("error_pattern", "")
    if "\\" not in text and not text.endswith(ELLIPSIS):
        return job_filter
    scope: JobFilter = {**job_filter}
    del scope["error_pattern"]
    patterns = {group.pattern or "" for group in client.count_matching_by_error(scope, ALL)}
    found = [pattern for pattern in patterns if _is_shown_as(pattern, text)]
    if text in patterns or not found:
        return job_filter
    if len(found) > 1:
        raise typer.BadParameter(
            f"{len(found)} error groups are shown as this text."
            " Copy the pattern from: pgq dead --by-error --json",
            param_hint="--error-pattern",
        )
    return {**job_filter, "error_pattern": found[0]}


def _is_shown_as(pattern: str, text: str) -> bool:
    shown = format_cell(pattern)
    return shown == text or (text.endswith(ELLIPSIS) and shown.startswith(text[:-1]))


def note_pattern_option(job_filter: JobFilter) -> None:
    """Suggest `--error-pattern` if `--error-has`, which selected no job, looks like a pattern."""
    if "#" in (text := job_filter.get("error_has", "")):
        print_note(
            "--error-has takes # literally. To select a group of pgq dead --by-error, use"
            f" --error-pattern {shlex.quote(format_cell(text))}, if that is its whole error"
        )
