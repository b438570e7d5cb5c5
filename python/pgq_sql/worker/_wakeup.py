"""A wakeup that is safe to use from signal handlers."""

from __future__ import annotations

import math
import queue
from contextlib import suppress
from threading import TIMEOUT_MAX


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
        """Wait up to `seconds` for a wakeup, returning immediately if one is pending."""
        with suppress(queue.Empty):
            self._rings.get(timeout=None if seconds == math.inf else min(seconds, TIMEOUT_MAX))
