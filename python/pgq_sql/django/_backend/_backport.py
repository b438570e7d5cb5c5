"""Serves code that imports `django_tasks` on Django 6, as reusable apps such as Wagtail do.

The package has signals and exceptions of its own there. This module does not import it: code that
connects to one of its signals, or catches one of its exceptions, already has.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from functools import cache
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any

import django
from asgiref.sync import async_to_sync

from ..._loggers import safe_logger
from ._api import base, signals

_EXCEPTIONS = {
    "InvalidTask": "InvalidTaskError",
    "InvalidTaskBackend": "InvalidTaskBackendError",
    "TaskResultDoesNotExist": "TaskResultDoesNotExist",
    "TaskResultMismatch": "TaskResultMismatch",
}
"""The package's name for each exception of `django.tasks`."""


def send(name: str, sender: type, result: object, *, robust: bool = False) -> None:
    """Send Django's signal, and call the receivers that only the package's signal has.

    If `robust` is true, a receiver's exception is logged instead of raised.
    """
    signal = getattr(signals, name)
    other = getattr(sys.modules.get("django_tasks.signals"), name, signal)
    called: list[object] = []
    for one in dict.fromkeys([signal, other]):
        if not hasattr(one, "_live_receivers"):
            with _logging_errors(name, "a receiver") if robust else nullcontext():
                (one.send_robust if robust else one.send)(sender, task_result=result)
            continue
        # `send_robust` would skip the other receivers if a log handler raises, as a failed mail to
        # ADMINS does.
        plain, coroutines = one._live_receivers(sender)
        for receiver in (*plain, *coroutines):
            # The package's own receivers would repeat the log records of Django's.
            is_packages = getattr(receiver, "__module__", "") == "django_tasks.signals"
            if one is not signal and (receiver in called or is_packages):
                continue
            called.append(receiver)
            call = async_to_sync(receiver) if receiver in coroutines else receiver
            with _logging_errors(name, receiver) if robust else nullcontext():
                call(signal=one, sender=sender, task_result=result)


@contextmanager
def _logging_errors(name: str, receiver: object) -> Iterator[None]:
    try:
        yield
    except (Exception, SystemExit):
        safe_logger("django.dispatch").exception("%s failed for %s", receiver, name)


@contextmanager
def shared_exceptions() -> Iterator[None]:
    """Make an exception of `django.tasks` an instance of the package's exception too."""
    try:
        yield
    except Exception as error:
        _share(error)
        raise


def _share(error: Exception) -> Exception:
    kind: Any = type(error)
    if kind.__module__ == "django.tasks.exceptions":
        name = _EXCEPTIONS.get(kind.__name__, "")
        other = getattr(sys.modules.get("django_tasks.exceptions"), name, None)
        if other and not isinstance(error, other):
            error.__class__ = _subclass_of(kind, other)
    return error


@cache
def _subclass_of(kind: type[Exception], other: type[Exception]) -> type[Exception]:
    """Return a class that has the name of Django's, because a job's error stores that name."""
    members = {
        "__module__": kind.__module__,
        "__reduce__": lambda error: (_share, (kind(*error.args),)),
    }
    return type(kind.__name__, (kind, other), members)


def task_classes() -> tuple[type[base.Task[..., Any]], ...]:
    """Return the classes of tasks. One that is defined for a backend of the package has its own."""
    return base.Task, getattr(sys.modules.get("django_tasks.base"), "Task", base.Task)


if TYPE_CHECKING or django.VERSION < (6,) or not find_spec("django_tasks"):
    Task = base.Task
else:

    class Task(base.Task):
        """Shares the exceptions that a task raises without calling its backend."""

        __slots__ = ()

        def get_backend(self) -> object:
            with shared_exceptions():
                return super().get_backend()

        def get_result(self, result_id: str) -> object:
            with shared_exceptions():
                return super().get_result(result_id)

        async def aget_result(self, result_id: str) -> object:
            with shared_exceptions():
                return await super().aget_result(result_id)
