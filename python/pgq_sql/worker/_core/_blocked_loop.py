"""Warns when the handlers' event loop is blocked, and names the job that holds it."""

from __future__ import annotations

import asyncio
import logging
import math
import threading
import time
from collections.abc import Collection
from contextlib import suppress
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from .._job._held_job import HeldJob
from .._job._location import is_task_of, locate_loop, loop_of
from .._runners._call import ABANDONED, HandlerCall
from .._runtime._log import log, log_job
from .._runtime._timings import Timings
from .._runtime._watchdog import Watchdog

CHECKS_UNTIL_WARNING = 5
"""The worker counts checks instead of seconds, because a suspended process makes no checks."""

_REMEDY = "Other jobs wait and may time out. Move the blocking call to a plain def task or endpoint"


class _LoopState:
    """What all workers on one loop share, so that they report each block once."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.monitors: WeakSet[LoopMonitor] = WeakSet()
        self.thread: int | None = None
        self.pinged_at = math.inf
        """The monotonic time of the ping that the loop has not answered, if there is one."""
        self.reported: tuple[float, int] | None = None
        """The ping and the id of the task of the last warning."""

    def ping(self, loop: asyncio.AbstractEventLoop) -> float:
        """Schedule a callback unless one is waiting, and return when that was scheduled."""
        with self.lock:
            if (pinged_at := self.pinged_at) == math.inf:
                pinged_at = self.pinged_at = time.monotonic()
                with suppress(RuntimeError):  # the loop is closed
                    loop.call_soon_threadsafe(self._answer)
            return pinged_at

    def _answer(self) -> None:
        self.thread, self.pinged_at = threading.get_ident(), math.inf

    def job_of(self, task: asyncio.Task[Any] | None) -> HeldJob | None:
        """Return the job of any worker to which the task belongs."""
        with self.lock:
            calls = [call for monitor in self.monitors for call in list(monitor.calls)]
        return next((job for call in calls for job in call.jobs if is_task_of(job, task)), None)


_states: WeakKeyDictionary[asyncio.AbstractEventLoop, _LoopState] = WeakKeyDictionary()


class LoopMonitor:
    """Pings the loop of a worker's coroutines while it has calls. This affects only the log."""

    def __init__(
        self, calls: Collection[HandlerCall], timings: Timings, watchdog: Watchdog
    ) -> None:
        self.calls = calls
        """The worker's unfinished calls, which other threads change."""
        self._timings, self._watchdog = timings, watchdog
        self._next_check = -math.inf
        self._pinged_at = math.inf
        self._unanswered = 0
        self._cancelling: set[HandlerCall] = set()
        """The calls whose cancellation the loop has not reached."""
        watchdog.add(self._check)

    def calls_added(self) -> None:
        """Resume the checks, which end when the worker is idle."""
        self._watchdog.wake_by(time.monotonic() + self._timings.loop_check)

    def call_cancelled(self, call: HandlerCall, loop: asyncio.AbstractEventLoop) -> None:
        """Record for `blocker_of` whether the loop runs after the call's cancellation."""
        self._cancelling.add(call)
        try:
            loop.call_soon_threadsafe(self._cancelling.discard, call)
        except RuntimeError:  # the loop is closed
            self._cancelling.discard(call)

    def _ping(self, loop: asyncio.AbstractEventLoop) -> float:
        """Ping the loop, and return the monotonic time of the oldest unanswered ping."""
        state = _states.setdefault(loop, _LoopState())
        with state.lock:
            state.monitors.add(self)
        return state.ping(loop)

    def blocker_of(self, call: HandlerCall) -> str | None:
        """Name what keeps a cancellation from reaching the call, unless the call itself does."""
        if (loop := loop_of(call.jobs)) is None or not loop.is_running():
            return None
        # A block can also begin after the cancellation. A recent ping is no evidence of one.
        is_ping_recent = time.monotonic() - self._ping(loop) < self._timings.cancel_grace / 2
        if is_ping_recent and call not in self._cancelling:
            return None
        if (holder := _states[loop].job_of(asyncio.current_task(loop))) is None:
            return "another asyncio task or a callback"
        return None if any(holder is job for job in call.jobs) else f"job {holder.job_id}"

    def _check(self, now: float) -> float:
        # An abandoned thread may never end, and cannot block a loop that it does not use.
        if all(call.state is ABANDONED and loop_of(call.jobs) is None for call in list(self.calls)):
            return math.inf
        if now >= self._next_check:
            self._next_check = now + self._timings.loop_check
            loop = loop_of(job for call in list(self.calls) for job in call.jobs)
            # `AsyncRunner` reports a loop that has stopped.
            if loop is not None and loop.is_running():
                previous, self._pinged_at = self._pinged_at, self._ping(loop)
                self._unanswered = self._unanswered + 1 if previous == self._pinged_at else 0
                if self._unanswered == CHECKS_UNTIL_WARNING:
                    self._unanswered = 0  # another task may block the loop before it answers
                    self._warn(loop, now - self._pinged_at)
        return self._next_check

    def _warn(self, loop: asyncio.AbstractEventLoop, seconds: float) -> None:
        state, task = _states[loop], asyncio.current_task(loop)
        holder = state.job_of(task)
        location = locate_loop(state.thread or self._thread_of_tasks(), task) or "an unknown place"
        block = self._pinged_at, id(task)
        with state.lock:
            has_ended = state.pinged_at != self._pinged_at
            if has_ended or state.reported == block:
                return
            state.reported = block
        blocked = f"the event loop has been blocked for {seconds:.0f} s"
        if holder is None:
            message = "%s, and no job's handler holds it, but another task or a callback, in %s. %s"
            log.warning(message, blocked, location, _REMEDY)
        else:
            message = "%s, and this job holds it, in %s. %s"
            log_job(logging.WARNING, holder, message, blocked, location, _REMEDY)

    def _thread_of_tasks(self) -> int | None:
        """Return the thread of a loop that was blocked before its first ping."""
        places = (job._state.runs_in for call in list(self.calls) for job in call.jobs)
        return next((thread for thread, task in filter(None, places) if task is not None), None)
