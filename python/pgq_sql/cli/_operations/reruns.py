"""Asks before a command runs jobs again whose deaths have started follow-up jobs."""

from collections.abc import Callable, Collection, Iterable

from ...client import Client
from .._input.options import confirm
from .._output.messages import progress
from .._output.values import pluralize
from . import compatibility

BATCH = 1000
"""The number of jobs to check per statement."""


def ask_if_followed_up(client: Client, question: str, job_ids: Collection[int]) -> bool:
    """Ask if any of the jobs has a follow-up job, and return whether the question was asked."""
    ids, count = sorted(job_ids), 0
    with progress("checked", len(ids), quiet=len(ids) <= BATCH) as show:
        for start in range(0, len(ids), BATCH):
            show(start)
            count += compatibility.count_followed_up(client, ids[start : start + BATCH])
    if count:
        risk = f"Running a job again does not undo its follow-up job, and {count:,} of these jobs"
        confirm(f"{risk} {'has' if count == 1 else 'have'} one. {question}", yes=False)
    return bool(count)


def confirm_reruns(client: Client, verb: str, select: Callable[[], Iterable[int]]) -> None:
    """Ask about the jobs that `select` returns, and again if it returns others after the answer."""
    counted: set[int] = set()
    while not (ids := set(select())) <= counted:
        if not ask_if_followed_up(client, f"{verb} {pluralize(len(ids), 'job')}?", ids):
            return
        counted = ids
