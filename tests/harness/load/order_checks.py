"""The invariants of an ordering run.

A check reports only what the recorded times prove. For example, two leases overlap only if the
second claim returned before the holder of the first began to settle it.
"""

from collections import defaultdict
from itertools import pairwise

from harness.load.order_history import NEVER


class Checker:
    """Checks a history after all actors have stopped."""

    def __init__(self, history):
        self.history = history
        self.jobs = {job.id: job for job in history.jobs}
        self.runs = defaultdict(list)
        for run in sorted(history.runs, key=lambda r: r.token):
            self.runs[run.job_id].append(run)
        self.ends = defaultdict(list)
        for end in sorted(history.ends, key=lambda e: e.sent):
            self.ends[end.job_id].append(end)
        self.children = defaultdict(list)
        self.dependents = defaultdict(list)
        for job in history.jobs:
            if job.parent is not None:
                self.children[job.parent].append(job)
            for other in job.depends_on:
                self.dependents[other].append(job)
        self.aborted = self._find_aborted()

    def _find_aborted(self):
        """Maps jobs that may have been dead-lettered or cancelled to the earliest such time.

        Children, dependents and parents are included, because the history does not record what a
        failure does to them. A job that on_dead cancels has no unfinished children.
        """
        ended = [(end.sent, end.job_id) for end in self.history.ends if end.outcome != "acked"]
        ended += [(0.0, job_id) for job_id in self.history.redriven]
        parents = {job.id: [job.parent] for job in self.history.jobs if job.parent is not None}
        failed = self._spread(ended, lambda job_id: [job.id for job in self.children[job_id]])
        return self._spread(
            [(since, job_id) for job_id, since in failed.items()],
            lambda job_id: [job.id for job in self.dependents[job_id]] + parents.get(job_id, []),
        )

    @staticmethod
    def _spread(todo, affected):
        """Passes each time on to the jobs that `affected` returns, and keeps the earliest."""
        found = {}
        while todo:
            since, job_id = todo.pop()
            if found.get(job_id, NEVER) > since:
                found[job_id] = since
                todo += [(since, other) for other in affected(job_id)]
        return found

    def examined(self, queues: tuple[str, ...]) -> dict[str, int]:
        """Counts the jobs that the checks of limits, children and dependencies apply to."""
        ran = [job for job in self.history.jobs if self.runs.get(job.id)]
        return {
            **{
                f"jobs that ran in {name}": sum(job.queue == name for job in ran) for name in queues
            },
            "parents that ran": sum(bool(self.children[job.id]) for job in ran),
            "dependents that ran": sum(bool(job.depends_on) for job in ran),
            "jobs with a failed dependency": sum(
                any(other in self.aborted for other in job.depends_on) for job in self.history.jobs
            ),
        }

    def alive_until(self, job_id):
        """Returns the time until which a committed job was certainly alive."""
        own = max((end.sent for end in self.ends[job_id]), default=NEVER)
        return min(own, self.aborted.get(job_id, NEVER))

    def finished_by(self, job_id):
        """Returns the time by which the job had certainly finished."""
        if job_id in self.aborted:
            return NEVER
        return max((end.received for end in self.ends[job_id]), default=NEVER)

    def over_limit(self, key, limit):
        """Returns the keys, other than None, that had more than `limit` leases at once."""
        held = defaultdict(list)
        for run in self.history.runs:
            until = min(run.until, self.aborted.get(run.job_id, NEVER))
            if until > run.received:
                held[key(run)] += [(run.received, 1), (until, -1)]
        found = set()
        for name, steps in held.items():
            count = 0
            for _, step in sorted(steps):
                count += step
                if count > limit and name is not None:
                    found.add(name)
        return found

    def by_group(self, *queues):
        def key(run):
            job = self.jobs.get(run.job_id)
            return (job.queue, job.group) if job and job.group and job.queue in queues else None

        return key

    def out_of_order(self, queue):
        """Returns jobs that started before an earlier job of their serial group had finished."""
        groups = defaultdict(list)
        for job in self.history.jobs:
            if job.queue == queue and job.group:
                groups[job.group].append(job)
        found = set()
        for jobs in groups.values():
            ordered = [j for j in jobs if not j.delayed and j.id not in self.history.repositioned]
            before = sorted(ordered, key=lambda j: j.committed, reverse=True)
            latest = 0.0
            for job in sorted(jobs, key=lambda j: j.sent):
                while before and before[-1].committed < job.sent:
                    latest = max(latest, self.alive_until(before.pop().id))
                if self.runs[job.id] and self.runs[job.id][0].received < latest:
                    found.add(job.id)
        return found

    def over_rate(self, queue, rate_limit, rate_interval):
        """Returns jobs whose start exceeded the rate limit."""
        starts = sorted((r.started_at, r.job_id) for r in self.history.runs if r.queue == queue)
        return {
            job_id
            for (before, _), (start, job_id) in zip(starts, starts[rate_limit:], strict=False)
            if start - before < rate_interval
        }

    def ran_before(self, prerequisites):
        """Returns jobs that ran while one of their prerequisites was alive.

        A restored job that was held for a missing prerequisite may be resumed without it.
        """
        return {
            job.id
            for job in self.history.jobs
            if not (job.id in self.history.resumed and job.id in self.aborted)
            for other in prerequisites(job)
            for run in self.runs[job.id]
            if other.committed < run.sent and run.received < self.alive_until(other.id)
        }

    def ran_after_failed_dependency(self):
        """Returns jobs that ran before any ack of a dependency that had failed.

        This also covers the jobs of a resumed pipeline, which `ran_before` exempts.
        """
        return {
            job.id
            for job in self.history.jobs
            if job.id not in self.history.resumed
            for other in job.depends_on
            for run in self.runs[job.id]
            if other in self.aborted
            and not any(e.outcome == "acked" and e.sent < run.received for e in self.ends[other])
        }

    def ran_after_ack(self):
        """Returns jobs that ran after an ack although no child was unfinished during that run."""
        return {
            job_id
            for job_id, runs in self.runs.items()
            if job_id not in self.history.redriven
            for end in self.ends[job_id]
            if end.outcome == "acked"
            and runs[-1].sent > end.received
            and not any(
                child.sent < end.received and self.finished_by(child.id) > self._claim_of(end)
                for child in self.children[job_id]
            )
        }

    def _claim_of(self, end):
        """Returns when the latest claim before this end was sent."""
        runs = self.runs[end.job_id]
        return max((run.sent for run in runs if run.received <= end.sent), default=end.sent)

    def lost(self):
        """Returns jobs that vanished, and parents that did not run again after their children."""
        accounted_for = self.aborted.keys() | self.history.unfinished | self.history.dead
        return {
            job.id
            for job in self.history.jobs
            if job.committed < NEVER
            and job.id not in accounted_for
            and (not self.ends[job.id] or self._ended_before_child(job.id))
        }

    def _ended_before_child(self, job_id):
        last = self.ends[job_id][-1]
        return any(
            child.committed < last.sent and last.received < self.alive_until(child.id)
            for child in self.children[job_id]
        )

    def duplicated(self):
        """Returns jobs that had two leases at once, or the same token twice."""
        found = {
            job_id
            for job_id, runs in self.runs.items()
            if any(run.token == other.token for run, other in pairwise(runs))
        }
        return found | self.over_limit(lambda run: run.job_id, 1)
