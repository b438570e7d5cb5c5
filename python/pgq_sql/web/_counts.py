"""Counts the matches of a filter in each state, without reading a large backlog or history."""

from __future__ import annotations

import json

from starlette.requests import Request

from .._interface._catalog import FUNCTIONS
from ..models import QueueState
from ._format import Count, state_counts
from ._queries import BOUND, PAGE, select

SEARCHED = 5000
"""A page searches jobs that the user did not ask for only if there are fewer than this."""

LIVE = ("ready", "scheduled", "waiting", "suspended", "running")
_HISTORY = ("done", "cancelled")


def matching(request: Request, job_filter: str, bound: int = BOUND, **changes: object) -> Count:
    """Count the matches of a filter, in which `changes` replace the conditions of the same name."""
    source = "{schema}.count_matching(%(filter)s::jsonb || %(changes)s::jsonb, %(bound)s::int) n"
    (row,) = select(
        request, ["n"], source, filter=job_filter, changes=json.dumps(changes), bound=bound
    )
    return Count(row["n"], row["n"] >= bound)


def stored(request: Request, states: tuple[str, ...], queue: str | None = None) -> Count:
    """Count the jobs that a search of these states would read, up to `SEARCHED`."""
    return matching(request, json.dumps({"queue": queue} if queue else {}), SEARCHED, state=states)


def by_state(request: Request, given: dict[str, str], job_filter: str) -> dict[str | None, Count]:
    """Return the counts of the tabs. None is the tab of all states. A costly count is omitted."""
    queue, plain = given.get("queue"), given.keys() <= {"queue", "state"}
    counts: dict[str | None, Count] = {}
    for states in (LIVE, ("dead",), _HISTORY):
        size = stored(request, states, queue)
        if not size.value:
            counts |= dict.fromkeys(states, size)
        elif plain and states == LIVE and size.value >= BOUND:
            counts.update(_backlog(request, queue).items())
        elif not size.more or "ids" in given or "external_id" in given:
            counts |= {state: matching(request, job_filter, state=state) for state in states}
        elif plain:
            counts[states[0]] = matching(request, job_filter, state=states[0])
    if len(counts) == len((*LIVE, "dead", *_HISTORY)):
        total = sum(count.value for count in counts.values())
        counts[None] = Count(min(total, BOUND), total >= BOUND)
    return counts


def _backlog(request: Request, queue: str | None) -> dict[str, Count]:
    """Add up the counts that the page of queues shows, unless they fill more than one page."""
    source = """(
      select queue as name from {schema}.queues
      where queue = coalesce(%(queue)s::text, queue) limit %(n)s::integer
    ) q, {schema}.queue_stats(q.name, %(bound)s::integer)"""
    columns = FUNCTIONS["queue_stats"].columns
    rows = select(request, columns, source, queue=queue, n=PAGE + 1, bound=BOUND)
    if len(rows) > PAGE:
        return {}
    queues = [state_counts(QueueState(**row)) for row in rows]
    return {
        state: Count(
            sum(one[state].value for one in queues), any(one[state].more for one in queues)
        )
        for state in LIVE
    }
