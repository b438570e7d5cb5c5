"""Mails the exception of a task's final attempt to `ADMINS`, as Django 6 does for its own tasks."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import django
from django.conf import settings
from django.core import mail

from .._addon_support._django_locale import with_locale
from .._loggers import reporting_errors
from .._text._task_names import shown_task
from ._connections import this_thread

BACKEND_HEADER = "django_backend"
"""The header that only the jobs of Django's tasks have."""
_ERROR_MAIL = "django_error_mail"
"""The header of a job that a mail backend has enqueued to send an error mail."""
MESSAGE = "Task %s of job %s failed"


def reporting_failures(handler: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """The middleware of the project's tasks."""
    from ..worker._job._consumers import is_coroutine_function

    def handle(job: Any) -> Any:
        try:
            return handler(job)
        except Exception as error:
            if _needs_mail(job, error):
                _send(job, error)
            raise

    async def async_handle(job: Any) -> Any:
        try:
            return await handler(job)
        except Exception as error:
            if _needs_mail(job, error):
                await asyncio.to_thread(with_locale(partial(_send, job, error)))
            raise

    return async_handle if is_coroutine_function(handler) else handle


def _needs_mail(job: Any, error: Exception) -> bool:
    from ..worker._job._held_job import is_suspended
    from ._failures import is_final

    headers = job.headers if isinstance(job.headers, dict) else {}
    # A test that counts mails expects none. A mail about a failed mail would fail again.
    if not settings.ADMINS or hasattr(mail, "outbox") or _ERROR_MAIL in headers:
        return False
    # These loggers get a record of the failure, which may already cause a mail.
    loggers = ["pgq_sql.worker"]
    if BACKEND_HEADER in headers:
        loggers.append("django.tasks" if django.VERSION >= (6,) else "django_tasks")
    if any(any(_mail_handlers(name)) for name in loggers):
        return False
    return not (job.lost or job._claim.is_acked or is_suspended(job)) and is_final(error, job)


def _send(job: Any, error: Exception) -> None:
    """Use only the mail handlers, because the worker logs the failure to all others."""
    values = shown_task(job.headers), job.job_id
    exc_info = type(error), error, error.__traceback__
    record = logging.LogRecord(
        "pgq_sql.worker", logging.ERROR, __file__, 0, MESSAGE, values, exc_info
    )
    this_thread.headers = {_ERROR_MAIL: True}
    for handler in _mail_handlers("django"):
        if handler.level <= record.levelno:
            # The job's own exception must reach the worker.
            with reporting_errors(record.name):
                handler.handle(record)
    this_thread.headers = None


def _mail_handlers(name: str) -> Iterator[logging.Handler]:
    from django.utils.log import AdminEmailHandler

    logger: logging.Logger | None = logging.getLogger(name)
    while logger:
        yield from (one for one in logger.handlers if isinstance(one, AdminEmailHandler))
        logger = logger.parent if logger.propagate else None
