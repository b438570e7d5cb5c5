"""The figures that a worker collects between two reports."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from ..._text._task_names import MAX_SHOWN, task_name
from .._job._held_job import HeldJob
from .._runtime._encoded import decoded

MAX_SUM = 1e15
"""The largest figure that `report_worker` accepts."""
MAX_TASKS = 200
"""The number of task names of a queue that `task_stats` distinguishes."""


@dataclass(slots=True)
class Counts:
    """The figures of a task, named as in `counts` of `report_worker`."""

    completed: int = 0
    retried: int = 0
    dead: int = 0
    runs: int = 0
    run_seconds: float = 0.0
    max_run_seconds: float = 0.0

    def add_outcome(self, outcome: str, count: int) -> None:
        """Count settlements. Released and lost claims are not reported."""
        if outcome == "acked":
            self.completed += count
        elif outcome == "retried":
            self.retried += count
        elif outcome == "dead":
            self.dead += count

    def add_run(self, seconds: float) -> None:
        """Add the duration of a handler call."""
        self.runs += 1
        self.run_seconds += seconds
        if seconds > self.max_run_seconds:
            self.max_run_seconds = seconds


class TaskCounts(dict[str, Counts]):
    """The figures of each task. Names that exceed the limits share those of the empty name."""

    def __missing__(self, name: str) -> Counts:
        if name and (len(name) > MAX_SHOWN or len(self) - ("" in self) >= MAX_TASKS):
            return self[""]
        return self.setdefault(name, Counts())


@dataclass(slots=True)
class Activity:
    """One queue's figures. A job is counted only for its task, and a report sums the tasks."""

    tasks: TaskCounts = field(default_factory=TaskCounts)
    repeated_runs: int = 0
    """The runs that were counted again, because a batch had jobs of several tasks."""
    repeated_seconds: float = 0.0
    waits: int = 0
    wait_seconds: float = 0.0
    max_wait_seconds: float = 0.0

    def add_claim(self, jobs: Sequence[HeldJob]) -> None:
        """Add the waits of one claim. A large claim is estimated from 8 to 15 of its jobs."""
        now = jobs[0].observed_at.timestamp()
        waits = [now - job.run_at.timestamp() for job in jobs[:: len(jobs) // 8 or 1]]
        total = max(sum(waits), 0) * len(jobs) / len(waits)
        self.waits += len(jobs)
        self.wait_seconds = min(self.wait_seconds + total, MAX_SUM)
        self.max_wait_seconds = max(self.max_wait_seconds, *waits)

    def add_batch_run(self, jobs: Sequence[HeldJob], seconds: float) -> None:
        """Add a handler call once for each task of its jobs, and once for the queue."""
        names = {job._state.task for job in jobs}
        for name in names:
            self.tasks[name].add_run(seconds)
        self.repeated_runs += len(names) - 1
        self.repeated_seconds += (len(names) - 1) * seconds

    def figures(self) -> dict[str, float]:
        """Return the queue's entry in `counts` of `report_worker`."""
        tasks = self.tasks.values()
        return {
            "completed": sum(one.completed for one in tasks),
            "retried": sum(one.retried for one in tasks),
            "dead": sum(one.dead for one in tasks),
            "runs": sum(one.runs for one in tasks) - self.repeated_runs,
            "run_seconds": max(sum(one.run_seconds for one in tasks) - self.repeated_seconds, 0),
            "max_run_seconds": max((one.max_run_seconds for one in tasks), default=0),
            "waits": self.waits,
            "wait_seconds": self.wait_seconds,
            "max_wait_seconds": self.max_wait_seconds,
        }


def note_tasks(jobs: Sequence[HeldJob]) -> None:
    """Store each job's task name, before a handler can change the headers."""
    for job in jobs:
        if (headers := job.headers) is not None:
            # The first case is that of most jobs, and avoids two calls.
            if type(headers) is dict and type(name := headers.get("task", "")) is str:
                job._state.task = name
            else:
                job._state.task = task_name(decoded(headers))
