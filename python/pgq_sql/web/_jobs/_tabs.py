"""Corrects the inexact counts of the tabs with the jobs that the page lists."""

from __future__ import annotations

from collections import Counter
from typing import get_args

from ...client._figures import Count
from ...words import State
from .._common._counts import Tabs
from .._common._queries import Row


def agree_with_list(tabs: Tabs, jobs: list[Row]) -> Tabs:
    """Raise each inexact count to the number of jobs that the page shows to exist.

    A sample or a paused search that has found no job proves nothing, so that tab gets no count.
    """
    known = Counter[str | None](job["state"] for job in jobs)
    known.update(job["substate"] for job in jobs if job["substate"])
    exact = {state: count.value for state, count in tabs.items() if not count.more}
    known[None] = sum(exact.get(state, known[state]) for state in get_args(State))
    corrected = {
        state: Count(known[state], more=True) if count.more and int(count) < known[state] else count
        for state, count in tabs.items()
    }
    return {state: count for state, count in corrected.items() if count.value or not count.more}
