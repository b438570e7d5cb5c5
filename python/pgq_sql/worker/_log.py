"""The worker's logger."""

from __future__ import annotations

import logging

from ..models import Job

log = logging.getLogger("pgq_sql.worker")


def log_job(
    level: int, job: Job, message: str, *values: object, logger: logging.Logger = log
) -> None:
    """Log a message about a job, with `job_id`, `queue` and `attempt` as record fields."""
    fields = {"job_id": job.job_id, "queue": job.queue, "attempt": job.attempt}
    logger.log(
        level, f"job %s in queue %s: {message}", job.job_id, job.queue, *values, extra=fields
    )
