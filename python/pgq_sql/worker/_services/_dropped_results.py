"""Warns of a value that a handler has returned after its own ack, too late to be stored."""

from __future__ import annotations

import logging
import math
import time

from ..._text._task_names import task_name
from .._core._access import DatabaseAccess
from .._core._features import Feature
from .._job._held_job import HeldJob
from .._runtime._encoded import decoded
from .._runtime._log import log_job
from .._runtime._outage import one_line

CHECK_INTERVAL = 60.0
"""The seconds between two queries for a task and a queue whose jobs are not kept."""

_IN_HISTORY = "select 1 from {schema}.get_result(%(job_id)s::bigint) where state = 'done'"


class DroppedResults:
    """Warns once for each task, or for each queue that has a plain handler."""

    def __init__(self, access: DatabaseAccess) -> None:
        self._access = access
        self._reported: set[str] = set()
        self._checked_at: dict[tuple[str, str], float] = {}

    def check(self, job: HeldJob) -> None:
        """Warn of this acked job, unless the database would have discarded its result anyway."""
        subject = task_name(decoded(job.headers)) or f"queue {job.queue}"
        if subject in self._reported or (is_kept := self._is_kept(job, subject)) is False:
            return
        self._reported.add(subject)
        log_job(
            logging.WARNING,
            job,
            "result dropped: the handler returned it after its own ack. To store it, use"
            " transactional=True or Django's decorator atomic_ack, or also pass it to"
            " job.ack(conn=..., result=...)%s",
            "" if is_kept else ". Ignore this if the job's keep_done is 0",
            logger=self._access.log,
        )

    def _is_kept(self, job: HeldJob, subject: str) -> bool | None:
        """Return whether a parent or the history keeps the result, or None if that is unknown."""
        if job.parent_id is not None:
            return True
        if Feature.RESULTS not in self._access.features:
            return None  # a claim does not return keep_done, and this role cannot read history
        key, now = (job.queue, subject), time.monotonic()
        if now < self._checked_at.get(key, -math.inf) + CHECK_INTERVAL:
            return False
        self._checked_at[key] = now
        try:
            with self._access.session() as session:
                return bool(session.select(_IN_HISTORY, job_id=job.job_id))
        except Exception as error:  # a diagnosis must not stop the worker
            self._access.log.debug("could not read the history: %s", one_line(error))
            return None
