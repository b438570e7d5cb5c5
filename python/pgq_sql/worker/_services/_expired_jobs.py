"""Logs the jobs that have expired while the worker held them."""

from __future__ import annotations

import logging
from collections.abc import Sequence

from .._core._access import DatabaseAccess
from .._job._held_job import HeldJob
from .._runtime._log import log, log_job
from .._runtime._outage import one_line

# Unlike dead_jobs, get_result also finds a job that went to a dead-letter queue.
_REASONS = """\
select id, r.reason
from pg_catalog.unnest(%(ids)s::bigint[]) id, {schema}.get_result(id) r"""

_EXPIRED = (
    "the job expired before it finished, and is dead. expires_in also applies to a running job"
)


def log_expired(access: DatabaseAccess, jobs: Sequence[HeldJob]) -> None:
    """Log which of these jobs have expired. The database has answered `gone` for each of them.

    That answer is the same after a cancel, and a claim does not return the job's deadline.
    """
    if "get_result" not in access.may_call:
        return  # the role lacks the capability observer
    try:
        with access.session() as session:
            rows = session.select(_REASONS, ids=[job.job_id for job in jobs])
    except Exception as error:  # a diagnosis must not stop the worker
        log.debug("could not read why jobs have ended: %s", one_line(error))
        return
    expired = {job_id for job_id, reason in rows if reason == "expired"}
    for job in jobs:
        if job.job_id in expired:
            log_job(logging.ERROR, job, _EXPIRED)
