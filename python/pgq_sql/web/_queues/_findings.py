"""Prepares the findings of `doctor` for the overview: their lines, links and hidden parts.

The columns of `doctor` are a public interface that cannot change. None has the queue, the task or
the filter by itself, so this module takes them from the text of the subject, detail and hint.
"""

from __future__ import annotations

import json
import re
from dataclasses import replace

from starlette.requests import Request

from ...models import Finding
from .._common._render import url

_FILTER = re.compile(r"\.find_jobs\((E?)'(.*)'\);$")
_STATES = {
    "backlog": "ready",
    "backlog above threshold": "ready",
    "paused with jobs waiting": "ready",
    "no live worker": "ready",
    "jobs keep failing": "retrying",
    "outbox fails": "retrying",
    "blocked group": "dead",
    "paused group": None,
    "group backlog": None,
}
"""The findings about a queue whose hint has no filter, and the state of their jobs."""


def health_lines(findings: list[Finding]) -> list[list[Finding]]:
    """Return the findings of each line, in the given order.

    All stalled workers share a line. A job that kills workers leaves one such finding for each
    restart, and they would displace the other findings.
    """
    lines: list[list[Finding]] = []
    stalled = [found for found in findings if found.finding == "stalled worker"]
    for found in findings:
        if found.finding != "stalled worker":
            lines.append([found])
        elif found is stalled[0]:
            lines.append(stalled)
    return lines


def without_hidden(found: Finding) -> Finding:
    """Remove the name of a task, and the DETAIL of a schedule's error, which can quote a row."""
    if found.finding == "schedule fails":
        return replace(found, detail=found.detail.partition(": ")[0])
    hint = found.hint.partition(" To list")[0] if found.finding == "unknown task" else found.hint
    return replace(found, detail=re.sub(r'(?s)task ".*"', "task (hidden)", found.detail), hint=hint)


def jobs_link(request: Request, found: Finding) -> str | None:
    """Return the URL of the jobs that a finding concerns, or None if it concerns no jobs."""
    queue = found.subject.removeprefix('queue "').removesuffix('"')
    if found.finding == "jobs are dying":
        return url(request, "/dead", queue=queue)  # this page also has the dead letters
    if found.finding in _STATES:
        return url(request, "/jobs", queue=queue, state=_STATES[found.finding])
    if not (literal := _FILTER.search(found.hint)):
        return None
    text = literal[2].replace("''", "'")
    given = json.loads(text.replace("\\\\", "\\") if literal[1] else text)
    if "ids" in given:
        given["ids"] = ",".join(map(str, given["ids"]))
    return url(request, "/jobs", **given)
