"""Reports the exceptions that end a worker's thread or its `run`, so that neither ends silently.

Application code runs in all of these threads: log filters, `dumps` and `loads`, pool callbacks.
"""

from __future__ import annotations

import signal
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FunctionType, MethodType

from ...errors import InvalidState
from ._log import log

Fail = Callable[[Exception], None]
"""Stops a worker, and makes its `run` raise the exception."""


def log_error(message: str, *values: object, error: BaseException | None = None) -> None:
    """Log an error, or print it if the application's logging raises SystemExit or the like."""
    try:
        log.error(message, *values, exc_info=error)
    except BaseException as failure:
        traceback.print_exception(error or failure)


def ended_by(subject: str, error: BaseException) -> InvalidState:
    """Return the exception for `run` to raise because `error` has ended a part of the worker."""
    failure = InvalidState(f"{subject} was ended by {type(error).__name__}")
    failure.__cause__ = error
    return failure


def new_thread(target: Callable[[], object], name: str, fail: Fail) -> threading.Thread:
    """Return an unstarted thread that calls `fail` if `target` raises any exception.

    It is a daemon thread, so that code that never returns cannot block process exit.
    """

    def run() -> None:
        try:
            target()
        except BaseException as error:
            fail(ended_by(f"thread {name}", error))

    return threading.Thread(target=run, name=name, daemon=True)


def log_failure(failure: Exception) -> None:
    """The `Fail` of threads that have no worker to stop."""
    log_error("%s", failure, error=failure.__cause__)


@contextmanager
def exit_as_error(handles_signals: bool) -> Iterator[None]:
    """Replace SystemExit and KeyboardInterrupt, unless a signal handler may have raised them.

    Either can end a program without a message, and SystemExit with status 0.
    """
    try:
        yield
    except (SystemExit, KeyboardInterrupt) as error:
        if _application_handles_signals() if isinstance(error, SystemExit) else not handles_signals:
            raise
        failure = ended_by("the worker", error)
        log_failure(failure)
        raise failure from error


def _application_handles_signals() -> bool:
    if threading.current_thread() is not threading.main_thread():
        return False
    # Python and asyncio.run handle SIGINT themselves, with objects that are not plain functions.
    if isinstance(signal.getsignal(signal.SIGINT), FunctionType | MethodType):
        return True
    others = signal.valid_signals() - {signal.SIGINT}
    return any(callable(signal.getsignal(number)) for number in others)
