"""Limits the wait for the application's threads and tasks at the exit of the process."""

from __future__ import annotations

import asyncio
import atexit
import math
import multiprocessing
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from typing import Any

from ..._loggers import reporting_errors
from .._runtime._log import log

MIN_WAIT = 1.0
"""Seconds that threads and cancelled tasks get even after the deadline. Idle ones need this."""
EXIT_HANDLER_TIMEOUT = 10.0
"""Seconds after the deadline between interruptions of `atexit` handlers."""

after_child_exit: list[Callable[[int], None]] = []
"""Called with the process id of each child of a worker that has ended."""


def limit_exit(deadline: float) -> None:
    """When the interpreter exits, let it wait for threads only until this monotonic time.

    Windows has no such limit. The last call before the program ends counts.
    """
    # `atexit` handlers run only after the wait. These callbacks run before it, the newest first.
    register = getattr(threading, "_register_atexit", None)
    if register:
        with suppress(RuntimeError):  # the interpreter is already exiting
            register(_exit_limit.start)
            _exit_limit.deadline = deadline


class _Interrupted(BaseException):
    """Ends a wait of the exiting interpreter."""


class _ExitLimit:
    """Interrupts the waits of the exiting interpreter, as Ctrl-C would.

    Python then continues its normal exit in the main thread: it runs the `atexit` handlers, flushes
    logs and files, and uses the program's exit status. `os._exit` would do none of this.
    """

    def __init__(self) -> None:
        self.deadline: float | None = None
        self._threads_done = self._overdue = False

    def start(self) -> None:
        deadline, self.deadline = self.deadline, None
        if deadline is None or deadline == math.inf or not hasattr(signal, "pthread_kill"):
            return
        atexit.register(setattr, self, "_threads_done", True)  # the newest handler runs first
        signal.signal(signal.SIGALRM, self._interrupt)
        # Python would print the exception that ends its wait for threads.
        report = sys.unraisablehook
        sys.unraisablehook = lambda one: None if one.exc_type is _Interrupted else report(one)
        wait = max(deadline - time.monotonic(), MIN_WAIT)
        with suppress(RuntimeError):  # Python before 3.12.3 may refuse to start a thread at exit
            threading.Thread(target=self._watch, args=[wait], name="pgq-exit", daemon=True).start()

    def _watch(self, wait: float) -> None:
        main = threading.main_thread().ident or 0
        time.sleep(wait)
        if not self._threads_done:
            signal.pthread_kill(main, signal.SIGALRM)
        # The exit handler of multiprocessing would wait for these.
        for process in multiprocessing.active_children():
            process.kill()
        while True:
            time.sleep(EXIT_HANDLER_TIMEOUT)
            self._overdue = True
            signal.pthread_kill(main, signal.SIGALRM)

    def _interrupt(self, *_: object) -> None:
        if not self._threads_done:
            others = set(threading.enumerate()) - {threading.main_thread()}
            names = sorted(one.name for one in others if not one.name.startswith("pgq-"))
            log.warning("exiting with threads still running: %s", ", ".join(names))
            raise _Interrupted
        if self._overdue:
            log.warning("interrupting an exit handler that has not returned")
            raise _Interrupted


_exit_limit = _ExitLimit()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: setattr(_exit_limit, "deadline", None))


def detach_executor(loop: asyncio.AbstractEventLoop) -> None:
    """Replace the loop's default executor, so that closing the loop does not wait for its calls."""
    loop.set_default_executor(ThreadPoolExecutor(thread_name_prefix="asyncio"))


@contextmanager
def event_loop(
    deadline: Callable[[], float], factory: Callable[[], asyncio.AbstractEventLoop] | None = None
) -> Iterator[asyncio.Runner]:
    """Like `asyncio.Runner`, but wait for the remaining tasks only until a finite `deadline()`."""
    runner = asyncio.Runner(loop_factory=factory)
    loop = runner.get_loop()
    loop.set_exception_handler(_log_loop_error)
    try:
        yield runner
    finally:
        if deadline() != math.inf:
            detach_executor(loop)
            loop.call_later(max(deadline() - time.monotonic(), MIN_WAIT), loop.stop)
        try:
            runner.close()
        except RuntimeError:  # the loop has stopped before the tasks
            log.warning("exiting with tasks that did not end when they were cancelled")


def _log_loop_error(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    with reporting_errors("asyncio"):  # the exception of a log handler would end the loop
        loop.default_exception_handler(context)
