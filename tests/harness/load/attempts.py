"""Checks that a living worker names each job whose handler it has stopped or whose lease it lost.

The evidence does not come from the worker: handlers append the start and the end of each attempt to
a file. An attempt was *stopped* if it has no end or was cancelled. It was *repeated* if the job
started again although the handler did not ask for that, so it failed or lost its lease. A lease
that is lost before its handler starts leaves no evidence.
"""

import asyncio
import inspect
import json
import os
import re
import uuid
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass
from functools import wraps
from pathlib import Path

from pgq_sql import JobWaiting, Snooze

# The environment variables with the worker's name and the folder of its files.
WORKER = "LOAD_WORKER"
FOLDER = "LOAD_FOLDER"

FILE = "attempts.jsonl"
UNNAMED = "stopped or repeated attempts missing from the log"
JOB_RECORD = re.compile(r"(?m)^\S+ \S+ (?:WARNING|ERROR) pgq_sql\S*: job (\d+) in queue ")


@dataclass
class Attempt:
    worker: str
    job_id: int
    token: int
    end: str | None = None

    @property
    def is_stopped(self):
        """Valid once the worker has exited, because a running attempt has no end either."""
        return self.end in (None, "cancelled")


def recorded(handler):
    """Records the attempts of a handler. This is also a middleware for `Tasks`."""

    def run(job):
        with _recording(job):
            return handler(job)

    async def async_run(job):
        with _recording(job):
            return await handler(job)

    return wraps(handler)(async_run if inspect.iscoroutinefunction(handler) else run)


@contextmanager
def _recording(job):
    key = uuid.uuid4().hex

    def append(end):
        with Path(os.environ[FOLDER], FILE).open("a") as file:
            file.write(json.dumps([key, os.environ[WORKER], job.job_id, job.token, end]) + "\n")

    append(None)
    try:
        yield
    except (asyncio.CancelledError, KeyboardInterrupt):  # The second stops a child's handler.
        append("cancelled")
        raise
    except (Snooze, JobWaiting):
        append("released")
        raise
    except BaseException:
        append("raised")
        raise
    append("returned")


def read(folder):
    """Returns the attempts of all workers in the order of their starts."""
    path = folder / FILE
    # The text after the last newline is a line that a handler is still writing.
    lines = path.read_text().split("\n")[:-1] if path.exists() else []
    return [*{key: Attempt(*fields) for key, *fields in map(json.loads, lines)}.values()]


class LogAudit:
    """Compares the attempts with the logs of `workers`, which have shut down and were not killed.

    If the server `loses_commits`, a job can run again after an ack, which its worker cannot know.
    """

    def __init__(self, folder, workers, *, loses_commits=False):
        everyone = read(folder)
        last_tokens = {one.job_id: one.token for one in sorted(everyone, key=lambda a: a.token)}
        self._logs = {worker.name: worker.log.read_text() for worker in workers}
        own = [one for one in everyone if one.worker in self._logs]
        ends = ("raised",) if loses_commits else ("raised", "returned")
        self.stopped = [one for one in own if one.is_stopped]
        self.repeated = [a for a in own if a.end in ends and a.token < last_tokens[a.job_id]]

    def unnamed(self):
        """Describes each attempt that lacks a warning or error of its own in its worker's log."""
        records = Counter(
            (worker, int(job_id))
            for worker, log in self._logs.items()
            for job_id in JOB_RECORD.findall(log)
        )
        missing = []
        for one in self.repeated + self.stopped:
            records[one.worker, one.job_id] -= 1
            if records[one.worker, one.job_id] < 0:
                others = re.findall(rf".* job {one.job_id} in queue .*", self._logs[one.worker])
                missing.append("\n  ".join([f"missing from the log: {one}", *others]))
        return missing
