"""A wakeup that is safe to use from signal handlers."""

from __future__ import annotations

import math
import queue
from contextlib import suppress
from threading import TIMEOUT_MAX, current_thread, main_thread

# Python runs signal handlers only while the main thread executes. A signal does not interrupt a
# wait if it arrives just before the thread blocks, or is delivered to another thread.
SIGNAL_CHECK_INTERVAL = 0.25


class Bell:
    """Wakes one waiting thread. Any thread or signal handler can call `ring`.

    A wakeup stays pending until `wait` consumes it. A Condition would lose the wakeup if a signal
    handler interrupted the waiting thread between its last check and its wait.
    """

    __slots__ = ("_rings",)

    def __init__(self) -> None:
        # SimpleQueue is the only primitive whose put() is documented to be reentrant with get().
        self._rings: queue.SimpleQueue[None] = queue.SimpleQueue()

    def ring(self) -> None:
        """Wake the thread. Change the state that it checks before calling this."""
        if self._rings.empty():
            self._rings.put(None)

    def wait(self, seconds: float = math.inf) -> None:
        """Wait up to `seconds` for a wakeup. This can return early, so call it in a loop."""
        if current_thread() is main_thread():
            seconds = min(seconds, SIGNAL_CHECK_INTERVAL)
        with suppress(queue.Empty):
            self._rings.get(timeout=None if seconds == math.inf else min(seconds, TIMEOUT_MAX))
