"""Warns of a value that a handler has returned after its own ack, too late to be stored."""

from __future__ import annotations

import logging

from ..._loggers import SafeLogger
from ..._text._task_names import task_name
from .._job._held_job import HeldJob
from .._runtime._encoded import decoded
from .._runtime._log import log_job

_MESSAGE = (
    "result dropped: the handler returned it after its own ack. To store it, use"
    " transactional=True or Django's decorator atomic_ack, or also pass it to"
    " job.ack(conn=..., result=...)"
)


class DroppedResults:
    """Warns once for each task, or for each queue that has a plain handler."""

    def __init__(self, log: SafeLogger) -> None:
        self._log = log
        self._reported: set[str] = set()

    def check(self, job: HeldJob) -> None:
        """Warn of this acked job, unless an earlier warning covers it."""
        subject = task_name(decoded(job.headers)) or f"queue {job.queue}"
        if subject not in self._reported:
            self._reported.add(subject)
            log_job(logging.WARNING, job, _MESSAGE, logger=self._log)
