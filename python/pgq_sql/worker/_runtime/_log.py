"""The worker's logger, and the escaping of control characters in all of the package's logs."""

from __future__ import annotations

import logging
from types import TracebackType
from typing import TypeAlias

from ..._loggers import SafeLogger, safe_logger
from ..._text._controls import escape_message, escaped
from ..._text._task_names import shown_task
from ...models import Job
from ._encoded import decoded

log = safe_logger("pgq_sql.worker")

ExcInfo: TypeAlias = tuple[type[BaseException], BaseException, TracebackType | None]

_EXC_TEXT = "pgq_sql_exc_text"


def escape_controls(record: logging.LogRecord) -> bool:
    """The filter of the package's loggers."""
    # A formatter prints `exc_text` in place of `exc_info`, but `extra` cannot set that attribute.
    record.exc_text = vars(record).pop(_EXC_TEXT, record.exc_text)
    return escape_message(record)


# A logger does not inherit the filters of its parent.
for _name in ("metrics", "testing", "web", "worker"):
    logging.getLogger(f"pgq_sql.{_name}").addFilter(escape_controls)


def enable_loggers() -> None:
    """Undo `dictConfig` and `fileConfig`, which by default disable all existing loggers."""
    for name, logger in logging.root.manager.loggerDict.copy().items():
        if name.partition(".")[0] == "pgq_sql" and isinstance(logger, logging.Logger):
            logger.disabled = False


def log_job(
    level: int,
    job: Job,
    message: str,
    *values: object,
    logger: SafeLogger = log,
    exc_info: ExcInfo | None = None,
    exc_text: str | None = None,
) -> None:
    """Log a message about a job, with `job_id`, `queue`, `attempt` and any `task` as fields."""
    fields = {"job_id": job.job_id, "queue": job.queue, "attempt": job.attempt}
    if task := shown_task(decoded(job.headers)):
        fields["task"] = escaped(task)
        message, values = f"task %s: {message}", (fields["task"], *values)
    if exc_text is not None:
        fields[_EXC_TEXT] = exc_text
    message = f"job %s in queue %s: {message}"
    logger.log(level, message, job.job_id, job.queue, *values, exc_info=exc_info, extra=fields)
