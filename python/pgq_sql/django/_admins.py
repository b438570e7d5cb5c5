"""Mails the final failure of a typed task to `ADMINS`, as Django does for its own tasks."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterator
from contextlib import suppress
from inspect import iscoroutinefunction
from typing import Any

from .._text._task_names import shown_task

BACKEND_HEADER = "django_backend"
"""The header that only the jobs of Django's tasks have."""
MESSAGE = "Task %s of job %s failed"


def reporting_failures(handler: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """The middleware of the project's tasks."""

    def handle(job: Any) -> Any:
        try:
            return handler(job)
        except Exception as error:
            _report(job, error)
            raise

    async def async_handle(job: Any) -> Any:
        try:
            return await handler(job)
        except Exception as error:
            await asyncio.to_thread(_report, job, error)
            raise

    return async_handle if iscoroutinefunction(handler) else handle


def _report(job: Any, error: Exception) -> None:
    """Use only the mail handlers, because the worker logs the failure to all others."""
    from ..worker._job._held_job import is_suspended
    from ._failures import is_final

    # Django logs the failures of its own tasks.
    if isinstance(job.headers, dict) and BACKEND_HEADER in job.headers:
        return
    if job.lost or job._claim.is_acked or is_suspended(job) or not is_final(error, job):
        return
    if any(_mail_handlers("pgq_sql.worker")):
        return
    values, exc_info = (
        (shown_task(job.headers), job.job_id),
        (type(error), error, error.__traceback__),
    )
    record = logging.LogRecord(
        "pgq_sql.worker", logging.ERROR, __file__, 0, MESSAGE, values, exc_info
    )
    for handler in _mail_handlers("django"):
        # The job's own exception must reach the worker.
        with suppress(Exception):
            if handler.level <= record.levelno:
                handler.handle(record)


def _mail_handlers(name: str) -> Iterator[logging.Handler]:
    from django.utils.log import AdminEmailHandler

    logger: logging.Logger | None = logging.getLogger(name)
    while logger:
        yield from (one for one in logger.handlers if isinstance(one, AdminEmailHandler))
        logger = logger.parent if logger.propagate else None
