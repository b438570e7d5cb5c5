"""Warns when the handlers' event loop is blocked, and says where its thread is."""

from __future__ import annotations

import asyncio
import math
import threading
import time
from collections.abc import Collection
from contextlib import suppress

from .._job._location import locate_loop, loop_of
from .._runners._call import ABANDONED, HandlerCall
from .._runtime._log import log
from .._runtime._timings import Timings
from .._runtime._watchdog import Watchdog

CHECKS_UNTIL_WARNING = 5
"""The worker counts checks instead of seconds, because a suspended process makes no checks."""

_MESSAGE = (
    "the event loop has been blocked for %.0f s, in %s. Other jobs wait and may time out."
    " Move the blocking call to a plain def task or endpoint"
)


class LoopMonitor:
    """Pings the loop of a worker's coroutines while it has calls. This affects only the log."""

    def __init__(
        self, calls: Collection[HandlerCall], timings: Timings, watchdog: Watchdog
    ) -> None:
        self._calls, self._timings, self._watchdog = calls, timings, watchdog
        self._next_check = -math.inf
        self._loop: asyncio.AbstractEventLoop | None = None
        """The loop that has not answered its ping, if there is one."""
        self._thread: int | None = None
        self._unanswered = 0
        watchdog.add(self._check)

    def calls_added(self) -> None:
        """Resume the checks, which end when the worker is idle."""
        self._watchdog.wake_by(time.monotonic() + self._timings.loop_check)

    def _check(self, now: float) -> float:
        calls = list(self._calls)  # other threads change the collection
        # An abandoned thread may never end, and cannot block a loop that it does not use.
        if all(call.state is ABANDONED and loop_of(call.jobs) is None for call in calls):
            return math.inf
        if now >= self._next_check:
            self._next_check = now + self._timings.loop_check
            loop = loop_of(job for call in calls for job in call.jobs)
            # `AsyncRunner` reports a loop that has stopped.
            if loop is not None and loop.is_running():
                self._ping(loop)
        return self._next_check

    def _ping(self, loop: asyncio.AbstractEventLoop) -> None:
        if loop is not self._loop:
            self._loop, self._unanswered = loop, 0
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(self._answer)
            return
        self._unanswered += 1
        if self._unanswered == CHECKS_UNTIL_WARNING:
            thread = self._thread or self._thread_of_tasks()
            location = locate_loop(thread, asyncio.current_task(loop)) or "an unknown place"
            log.warning(_MESSAGE, self._unanswered * self._timings.loop_check, location)

    def _answer(self) -> None:
        self._thread, self._loop = threading.get_ident(), None

    def _thread_of_tasks(self) -> int | None:
        """Return the thread of a loop that was blocked before its first ping."""
        places = (job._state.runs_in for call in list(self._calls) for job in call.jobs)
        return next((thread for thread, task in filter(None, places) if task is not None), None)
