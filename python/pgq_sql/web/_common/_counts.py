"""Counts the jobs that match a filter, without reading a large backlog or history."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import get_args

from starlette.requests import Request

from ...client._figures import EXACT, HISTORY, LIVE, SUBSTATES, UNSAMPLED_BOUND, Count, Figures
from ...words import State
from ._queries import PAGE, client_of, has_release, queue_names, select

SEARCHED = 5000
"""A page searches jobs that the user did not ask for only if there are fewer than this."""

_RECOUNTED = 10_000
"""The largest total that is counted again in one snapshot. More would slow the page noticeably."""

_SAMPLED = ("queue", "task", "group_key")
"""The conditions, besides the state, for which `Figures` has estimates."""


def figures(request: Request) -> Figures:
    """Return the request's figures."""
    if not hasattr(request.state, "figures"):
        request.state.figures = Figures(client_of(request))
    found: Figures = request.state.figures
    return found


def matching(request: Request, job_filter: str, bound: int = SEARCHED, **changes: object) -> Count:
    """Count the matches of a filter, in which `changes` replace the conditions of the same name."""
    source = "{schema}.count_matching(%(filter)s::jsonb || %(changes)s::jsonb, %(bound)s::int) n"
    (row,) = select(
        request, ["n"], source, filter=job_filter, changes=json.dumps(changes), bound=bound
    )
    return Count(row["n"], row["n"] >= bound)


def check(request: Request, job_filter: str) -> None:
    """Raise the error that a search with this filter would raise."""
    # An empty list of ids avoids reading jobs. Release 0002 lacks that key.
    no_jobs: dict[str, object] = {"ids": []} if has_release(request, "0003") else {}
    source = "{schema}.count_matching(%(no_jobs)s::jsonb || %(filter)s::jsonb, 1) n"
    select(request, ["n"], source, no_jobs=json.dumps(no_jobs), filter=job_filter)


def stored(request: Request, states: tuple[str, ...], queue: str | None = None) -> Count:
    """Count the jobs that a search of these states would read, up to `SEARCHED`."""
    return matching(request, json.dumps({"queue": queue} if queue else {}), SEARCHED, state=states)


def by_state(request: Request, given: dict[str, str], job_filter: str) -> dict[str | None, Count]:
    """Return the counts of the tabs. None is the tab of all states. A costly count is omitted."""
    known, queue = Figures(client_of(request), history=True), given.get("queue")
    conditions = {key: value for key, value in given.items() if key != "state"}
    counts: dict[str | None, Count] = {}
    if conditions.keys() <= {"queue"} and (
        queue or not known.is_large(None) or len(queue_names(request)) <= PAGE
    ):
        source = (
            "(select queue from {schema}.queues where queue = coalesce(%(queue)s::text, queue))"
        )
        for _, of_queue in known.queues(source, queue=queue):
            counts |= {key: counts.get(key, Count(0)) + one for key, one in of_queue.items()}
    substates: Sequence[str] = SUBSTATES if has_release(request, "0004") else ()
    for state in (*LIVE, *substates, "dead", *HISTORY):
        if state in counts:
            continue
        history = state in HISTORY
        if not known.is_large(queue, history) or given.keys() & {"ids", "external_id"}:
            counts[state] = matching(request, job_filter, EXACT, state=state)
        elif not known.has_sample:
            if not conditions or not stored(request, (state,), queue).more:
                counts[state] = matching(request, job_filter, UNSAMPLED_BOUND, state=state)
        elif conditions.keys() <= set(_SAMPLED):
            counts[state] = known.estimate([state], 0, *map(given.get, _SAMPLED))
    if counts.keys() >= set(get_args(State)):
        counts[None] = sum((counts[state] for state in get_args(State)), Count(0))
        # Each count has its own snapshot, so the sum can include a moving job twice.
        is_large = known.is_large(queue) or known.is_large(queue, history=True)
        if not is_large and 0 < counts[None].value <= _RECOUNTED:
            counts[None] = matching(request, job_filter, EXACT, state=get_args(State))
    return counts
