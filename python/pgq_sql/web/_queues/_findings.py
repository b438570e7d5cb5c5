"""Prepares the findings of `doctor` for the pages: their lines, links and hidden parts.

The columns of `doctor` are a public interface that cannot change. None has the queue, the task or
the filter by itself, so this module takes them from the text of the subject, detail and hint.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from typing import get_args

from psycopg.errors import QueryCanceled
from starlette.requests import Request

from ...models import Finding
from ...words import Severity
from .._common._queries import Row, client_of, existing_queues
from .._common._render import url

_FILTER = re.compile(r"\.find_jobs\((E?)'(.*)'\);$")
_STATES = {
    "backlog": "ready",
    "backlog above threshold": "ready",
    "paused with jobs waiting": "ready",
    "no live worker": "ready",
    "oversized job": "ready",
    "jobs keep failing": "retrying",
    "outbox fails": "retrying",
    "blocked group": "dead",
    "paused group": None,
    "group backlog": None,
}
"""The findings about a queue whose hint has no filter, and the state of their jobs."""

_CAUSES = ("no live worker", "silent worker", "stalled worker", "jobs keep failing")
_SYMPTOMS = ("backlog", "backlog above threshold", "backlog behind group")


def health(request: Request, queue: str | None = None, limits: Iterable[str] = ()) -> Row:
    """Return the template values for the findings about a queue and its limits, or for all.

    Findings with the same name and severity share a line, so that an outage of many queues or
    workers does not displace the others. A backlog that a limit holds has another remedy than the
    rest, and therefore another line. `marks` and `holding` are for the rows of queues.
    """
    client = client_of(request)
    try:
        findings, reached, is_checked = client.doctor(), client.backlog_limits(), True
    except QueryCanceled:  # The rest of the page is still of use.
        findings, reached, is_checked = [], [], False
    holding: dict[str, list[str]] = {}
    for one in reached:
        if one.reason != "paused":  # a paused queue has a badge
            holding.setdefault(one.queue, []).append(one.detail)
    if queue is not None:
        findings = _of_queue(request, findings, queue, limits)
    if request.state.hide_payloads:
        findings = list(map(_without_hidden, findings))
    lines: dict[tuple[str, str], list[Finding]] = {}
    marks: dict[str, dict[str, str]] = {}
    for found in sorted(findings, key=_rank):
        name, title = _queue_of(found), found.finding
        if name is not None and found.severity != "info":
            marks.setdefault(name, {}).setdefault(found.finding, found.severity)
        if title in _SYMPTOMS and name in holding:
            title += " at a limit"
        lines.setdefault((found.severity, title), []).append(found)
    names = {name for name in map(_queue_of, findings) if name is not None}
    return {
        "lines": [(title, line) for (_, title), line in lines.items()],
        "is_checked": is_checked,
        "marks": marks,
        "holding": holding,
        "queue_of": _queue_of,
        "linked": existing_queues(request, sorted(names)) if queue is None else (),
        "link": partial(_jobs_link, request),
    }


def _queue_of(found: Finding) -> str | None:
    """Return the name of the queue that is the subject of a finding, if any."""
    return found.subject[7:-1] if found.subject.startswith('queue "') else None


def _of_queue(
    request: Request, findings: list[Finding], queue: str, limits: Iterable[str]
) -> list[Finding]:
    """Keep the findings about a queue, its named limits and its workers."""
    subjects = {f'queue "{queue}"', *(f'limit "{name}"' for name in limits)}
    if any(found.subject.startswith('worker "') for found in findings):
        subjects |= {f'worker "{one.worker}"' for one in client_of(request).list_workers(queue)}
    return [found for found in findings if found.subject in subjects]


def _rank(found: Finding) -> tuple[int, bool, bool]:
    """Order by severity, and then put causes before their symptoms."""
    severity = get_args(Severity).index(found.severity)
    return severity, found.finding not in _CAUSES, found.finding in _SYMPTOMS


def _without_hidden(found: Finding) -> Finding:
    """Remove the name of a task, and the DETAIL of a schedule's error, which can quote a row."""
    if found.finding == "schedule fails":
        return replace(found, detail=found.detail.partition(": ")[0])
    hint = found.hint.partition(" To list")[0] if found.finding == "unknown task" else found.hint
    return replace(found, detail=re.sub(r'(?s)task ".*"', "task (hidden)", found.detail), hint=hint)


def _jobs_link(request: Request, found: Finding) -> str | None:
    """Return the URL of the jobs that a finding concerns, or None if it concerns no jobs."""
    queue = _queue_of(found)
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
