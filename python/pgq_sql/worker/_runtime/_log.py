"""The worker's logger, and the escaping of control characters in all of the package's logs."""

from __future__ import annotations

import logging
import re
from contextlib import suppress

from ..._controls import CONTROLS
from ..._task_names import shown_task
from ...models import Job
from ._encoded import decoded

log = logging.getLogger("pgq_sql.worker")


def _escaped(found: re.Match[str]) -> str:
    return ascii(found[0])[1:-1]


def _escape_controls(record: logging.LogRecord) -> bool:
    # Leave a formatting error to the log handler: raised here, it would reach the caller.
    with suppress(Exception):
        message, count = CONTROLS.subn(_escaped, record.getMessage())
        # Change the record only if necessary: error trackers group records by their template.
        if count:
            record.msg, record.args = message, ()
    return True


# A logger does not inherit the filters of its parent.
for _name in ("metrics", "testing", "web", "worker"):
    logging.getLogger(f"pgq_sql.{_name}").addFilter(_escape_controls)


def log_job(
    level: int, job: Job, message: str, *values: object, logger: logging.Logger = log
) -> None:
    """Log a message about a job, with `job_id`, `queue`, `attempt` and any `task` as fields."""
    fields = {"job_id": job.job_id, "queue": job.queue, "attempt": job.attempt}
    if task := shown_task(decoded(job.headers)):
        fields["task"] = CONTROLS.sub(_escaped, task)
        message, values = f"task %s: {message}", (fields["task"], *values)
    logger.log(
        level, f"job %s in queue %s: {message}", job.job_id, job.queue, *values, extra=fields
    )
