"""What must not be found in the history of a run: each count is 0.

Only what is certain counts: two leases overlap if the second claim was answered before the first
one's holder began to give the job back.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import pairwise
from typing import TYPE_CHECKING

from harness.load.order_history import NEVER

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable
    from datetime import timedelta

    from harness.load.order_history import End, History, Job, Run


class Checker:
    """Reads a history once all actors have stopped."""

    def __init__(self, history: History) -> None:
        self.history = history
        self.jobs = {job.id: job for job in history.jobs}
        self.runs: dict[int, list[Run]] = defaultdict(list)
        for run in sorted(history.runs, key=lambda r: r.token):
            self.runs[run.job_id].append(run)
        self.ends: dict[int, list[End]] = defaultdict(list)
        for end in sorted(history.ends, key=lambda e: e.sent):
            self.ends[end.job_id].append(end)
        self.children: dict[int, list[Job]] = defaultdict(list)
        self.dependents: dict[int, list[Job]] = defaultdict(list)
        for job in history.jobs:
            if job.parent is not None:
                self.children[job.parent].append(job)
            for other in job.depends_on:
                self.dependents[other].append(job)
        self.shaken = self._shaken()

    def _shaken(self) -> dict[int, float]:
        """Jobs that died or were cancelled, and all that may have gone with them unrecorded.

        Until then they lived.
        """
        found: dict[int, float] = {}
        todo = [(end.sent, end.job_id) for end in self.history.ends if end.how != "acked"]
        todo += [(0.0, job_id) for job_id in self.history.revived]
        while todo:
            since, job_id = todo.pop()
            if found.get(job_id, NEVER) > since:
                found[job_id] = since
                todo += [(since, job.id) for job in self.children[job_id]]
                todo += [(since, job.id) for job in self.dependents[job_id]]
        return found

    def ended(self, job_id: int) -> float:
        """Until then the job lived for certain, once it was committed."""
        own = max((end.sent for end in self.ends[job_id]), default=NEVER)
        return min(own, self.shaken.get(job_id, NEVER))

    def gone(self, job_id: int) -> float:
        """From then on it was over for certain."""
        if job_id in self.shaken:
            return NEVER
        return max((end.answered for end in self.ends[job_id]), default=NEVER)

    def crowded(self, key: Callable[[Run], Hashable], limit: int) -> set[Hashable]:
        """Where more than so many held leases at once."""
        held: dict[Hashable, list[tuple[float, int]]] = defaultdict(list)
        for run in self.history.runs:
            until = min(run.until, self.shaken.get(run.job_id, NEVER))
            if until > run.seen:
                held[key(run)] += [(run.seen, 1), (until, -1)]
        found = set()
        for name, steps in held.items():
            count = 0
            for _, step in sorted(steps):
                count += step
                if count > limit and name is not None:
                    found.add(name)
        return found

    def group(self, *queues: str) -> Callable[[Run], Hashable]:
        def key(run: Run) -> Hashable:
            job = self.jobs.get(run.job_id)
            return (job.queue, job.group) if job and job.group and job.queue in queues else None

        return key

    def overtaken(self, queue: str) -> set[int]:
        """Jobs that began although one that was enqueued for certain before them had not ended.

        For groups with one place.
        """
        groups: dict[str, list[Job]] = defaultdict(list)
        for job in self.history.jobs:
            if job.queue == queue and job.group:
                groups[job.group].append(job)
        found = set()
        for jobs in groups.values():
            bound = [j for j in jobs if not j.delayed and j.id not in self.history.moved]
            before = sorted(bound, key=lambda j: j.committed, reverse=True)
            latest = 0.0
            for job in sorted(jobs, key=lambda j: j.begun):
                while before and before[-1].committed < job.begun:
                    latest = max(latest, self.ended(before.pop().id))
                if self.runs[job.id] and self.runs[job.id][0].seen < latest:
                    found.add(job.id)
        return found

    def too_fast(self, queue: str, limit: int, interval: timedelta) -> set[int]:
        """Jobs that began although as many others had within the interval before."""
        starts = sorted((r.started_at, r.job_id) for r in self.history.runs if r.queue == queue)
        return {
            job_id
            for (before, _), (start, job_id) in zip(starts, starts[limit:], strict=False)
            if start - before < interval
        }

    def early(self, others: Callable[[Job], Iterable[Job]]) -> set[int]:
        """Jobs that ran although one that they had to wait for still lived."""
        return {
            job.id
            for job in self.history.jobs
            for other in others(job)
            for run in self.runs[job.id]
            if other.committed < run.sent and run.seen < self.ended(other.id)
        }

    def in_vain(self) -> set[int]:
        """Jobs that ran although one that they depended on had been lost."""
        return {
            job.id
            for job in self.history.jobs
            for other in job.depends_on
            for run in self.runs[job.id]
            if other not in self.history.revived
            and self.ends[other]
            and all(e.how != "acked" and e.answered < run.sent for e in self.ends[other])
        }

    def again(self) -> set[int]:
        """Jobs that ran after their ack, with no child that was still to end."""
        return {
            job_id
            for job_id, runs in self.runs.items()
            if job_id not in self.history.revived
            for end in self.ends[job_id]
            if end.how == "acked"
            and runs[-1].sent > end.answered
            and not any(
                child.begun < end.answered and self.gone(child.id) > end.sent
                for child in self.children[job_id]
            )
        }

    def lost(self) -> set[int]:
        """Jobs that are nowhere, or did not run once more when their children had ended."""
        there = self.shaken.keys() | self.history.left | self.history.dead
        return {
            job.id
            for job in self.history.jobs
            if job.committed < NEVER
            and job.id not in there
            and (not self.ends[job.id] or self._unfinished(job.id))
        }

    def _unfinished(self, job_id: int) -> bool:
        last = self.ends[job_id][-1]
        return any(
            child.committed < last.sent and last.answered < self.ended(child.id)
            for child in self.children[job_id]
        )

    def doubled(self) -> set[int]:
        """Jobs that two claims held at once, or that one token was given for twice."""
        found = {
            job_id
            for job_id, runs in self.runs.items()
            if any(one.token == other.token for one, other in pairwise(runs))
        }
        return found | {i for i in self.crowded(lambda run: run.job_id, 1) if isinstance(i, int)}
