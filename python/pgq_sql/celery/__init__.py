"""Runs tasks that were written for Celery as ordinary jobs.

    app = App(tasks)

    @app.task(autoretry_for=(OSError,))
    def send_receipt(order_id): ...

    send_receipt.delay(7)

This module requires the `tasks` extra, and does not use Celery.
"""

import logging
from typing import TYPE_CHECKING

from . import _unsupported
from ._app import App, shared_task
from ._task import Task
from .exceptions import (
    EncodeError,
    Ignore,
    MaxRetriesExceededError,
    Retry,
    TaskRevokedError,
    TimeoutError,  # noqa: A004
)
from .result import AsyncResult

__all__ = [
    "App",
    "AsyncResult",
    "EncodeError",
    "Ignore",
    "MaxRetriesExceededError",
    "Retry",
    "Task",
    "TaskRevokedError",
    "TimeoutError",
    "get_task_logger",
    "shared_task",
]


def get_task_logger(name: str) -> logging.Logger:
    """Return the standard logger of that name."""
    return logging.getLogger(name)


if not TYPE_CHECKING:
    __getattr__ = _unsupported.reject_import
