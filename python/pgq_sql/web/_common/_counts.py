"""Counts the jobs of a queue or a filter by state, without reading a whole backlog or history."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import get_args

from starlette.requests import Request

from ..._sql_interface._catalog import FUNCTIONS
from ...errors import NotAllowed, VersionMismatch
from ...models import QueueState
from ...words import State, Substate
from ._format import Count
from ._queries import BOUND, PAGE, client_of, has_release, select

SEARCHED = 5000
"""A page searches jobs that the user did not ask for only if there are fewer than this."""

SUBSTATE_BOUND = 200
"""The bound of substate counts for several queues. They cost more per job than state counts."""

LIVE = ("ready", "scheduled", "waiting", "suspended", "running")
_SUBSTATES = get_args(Substate)
_HISTORY = ("done", "cancelled")


def matching(request: Request, job_filter: str, bound: int = BOUND, **changes: object) -> Count:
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


def _of_queue(request: Request, stats: QueueState) -> dict[str, Count]:
    """Return the count of each state, from statistics that were read with `BOUND`."""
    if not stats.exact and stats.ready < BOUND <= stats.ready + stats.running:
        # The running jobs used a part of the bound, and a search would count more ready jobs.
        more = client_of(request).queue_stats(stats.queue, bound=BOUND + stats.running)
        if more.ready >= BOUND or more.exact:
            return _state_counts(more)
    return _state_counts(stats)


def _state_counts(stats: QueueState) -> dict[str, Count]:
    result: dict[str, Count] = {}
    # queue_stats applies the bound to each of these groups as a whole.
    for states in (("ready", "running"), ("scheduled",), ("waiting", "suspended"), ("dead",)):
        values = {state: getattr(stats, state) for state in states}
        more = not stats.exact and sum(values.values()) >= BOUND
        result |= {state: Count(count, more) for state, count in values.items()}
    # It reads running jobs before ready ones.
    if stats.running < BOUND:
        result["running"] = Count(stats.running)
    return result


def substates(request: Request, queue: str | None = None) -> Mapping[str, dict[str, Count]] | None:
    """Return the substate counts of one or all queues, or None if they are not available."""
    bound = BOUND if queue else SUBSTATE_BOUND
    try:
        rows = client_of(request).count_substates(queue, bound)
    except (VersionMismatch, NotAllowed):  # A role may have only the privileges of release 0003.
        return None
    counts = defaultdict[str, dict[str, Count]](lambda: dict.fromkeys(_SUBSTATES, Count(0)))
    for row in rows:
        counts[row.queue] = {name: Count(getattr(row, name), not row.exact) for name in _SUBSTATES}
    return counts


def of_queues(
    request: Request, stats: Sequence[QueueState], queue: str | None = None
) -> dict[str, dict[str, Count]]:
    """Return the counts by state and substate of each queue. `queue` names the only one."""
    found = substates(request, queue)
    return {
        one.queue: _of_queue(request, one) | ({} if found is None else found[one.queue])
        for one in stats
    }


def by_state(
    request: Request, given: dict[str, str], job_filter: str, listed: Count
) -> dict[str | None, Count]:
    """Return the counts of the tabs. None is the tab of all states. A costly count is omitted.

    The current tab has the count of the `listed` search, so that it agrees with the heading.
    """
    queue, plain = given.get("queue"), given.keys() <= {"queue", "state"}
    counts: dict[str | None, Count] = {}
    for states in (LIVE, ("dead",), _HISTORY):
        size = stored(request, states, queue)
        if states == LIVE and has_release(request, "0004"):
            if plain and size.value >= BOUND and (found := substates(request, queue)) is not None:
                counts |= {name: _sum(one[name] for one in found.values()) for name in _SUBSTATES}
            elif not size.more:
                counts |= {name: matching(request, job_filter, state=name) for name in _SUBSTATES}
        if not size.value:
            counts |= dict.fromkeys(states, size)
        elif plain and states == LIVE and size.value >= BOUND:
            counts.update(_backlog(request, queue).items())
        elif not size.more or "ids" in given or "external_id" in given:
            counts |= {state: matching(request, job_filter, state=state) for state in states}
        elif plain:
            counts[states[0]] = matching(request, job_filter, state=states[0])
    counts[given.get("state")] = listed
    total = _sum(counts.get(state, Count(0, more=True)) for state in get_args(State))
    if total.value >= BOUND or not total.more:
        counts.setdefault(None, total)
    return {state: count for state, count in counts.items() if count.value or not count.more}


def _sum(counts: Iterable[Count]) -> Count:
    parts = list(counts)
    return Count(sum(one.value for one in parts), any(one.more for one in parts))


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
    queues = [_of_queue(request, QueueState(**row)) for row in rows]
    return {state: _sum(one[state] for one in queues) for state in LIVE}
