"""Warns when an event loop's default executor has no free thread after a handler's timeout."""

from __future__ import annotations

import asyncio
import math
import time
from contextlib import suppress
from weakref import WeakKeyDictionary

from .._runtime._log import log
from .._runtime._timings import Timings
from ._blocked_loop import CHECKS_UNTIL_WARNING

_next_probe: WeakKeyDictionary[asyncio.AbstractEventLoop, float] = WeakKeyDictionary()
"""The monotonic time before which no worker probes a loop's executor again."""


def probe_executor(loop: asyncio.AbstractEventLoop, timings: Timings) -> None:
    """Give the executor an empty call, and warn if it does not run. Any thread can call this."""

    def start() -> None:
        if time.monotonic() < _next_probe.get(loop, -math.inf):
            return
        try:
            probe = loop.run_in_executor(None, lambda: None)
        except RuntimeError:
            return  # the executor has shut down, or cannot start a thread
        _next_probe[loop] = math.inf
        probe.add_done_callback(finish)
        check(probe, CHECKS_UNTIL_WARNING)

    def finish(probe: asyncio.Future[None]) -> None:
        if not probe.cancelled():
            del _next_probe[loop]

    def check(probe: asyncio.Future[None], checks_left: int) -> None:
        if probe.done():
            return
        if checks_left:
            # A single timer would also expire while the loop is blocked or the process suspended.
            loop.call_later(timings.loop_check, check, probe, checks_left - 1)
            return
        probe.cancel()
        _next_probe[loop] = time.monotonic() + timings.executor_reminder
        log.warning(
            "the event loop's default executor has had no free thread since a job timed out, so"
            " asyncio.to_thread waits, and the resolution of host names may too. A timeout does not"
            " stop a call in asyncio.to_thread. If such calls hang, restart the worker, and move"
            " them to a plain def task under --processes or set a timeout in the blocking call"
        )

    with suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(start)
