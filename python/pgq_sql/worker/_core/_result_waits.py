"""Warns when the handlers that wait for other jobs' results may keep those jobs from starting.

This is not an error, because another worker may run the jobs.
"""

from __future__ import annotations

import math
import time
from dataclasses import dataclass

from .._runners._call import UNSETTLED, HandlerCall
from .._runtime._log import log

WARN_AFTER = 3.0
"""Seconds for which a call must have waited before it counts."""
MAX_GAP = 2.0
"""Seconds without a poll after which a call no longer counts as waiting."""
REPEAT_AFTER = 300.0
"""The minimum number of seconds between two equal warnings."""

ADVICE = (
    "Unless another worker runs the awaited jobs, these handlers never finish. Enqueue child jobs"
    " instead of waiting: their parent occupies no slot until they have finished"
)


@dataclass(slots=True)
class _Wait:
    first_poll: float
    last_poll: float


class ResultWaits:
    """The calls that are polling for a result. The caller serializes access."""

    def __init__(self) -> None:
        self._waits: dict[HandlerCall, _Wait] = {}
        self._warned_at: dict[str, float] = {}

    def add_poll(self, call: HandlerCall, slots: int, blocks_loop: bool) -> str | None:
        """Record that a call is waiting, and return a problem if it is time to log one."""
        now = time.monotonic()
        self._waits = {
            one: wait
            for one, wait in self._waits.items()
            if one.state is UNSETTLED and now - wait.last_poll <= MAX_GAP
        }
        if call.state is not UNSETTLED:
            return None
        self._waits.setdefault(call, _Wait(now, now)).last_poll = now
        waiting = [one for one, wait in self._waits.items() if now - wait.first_poll >= WARN_AFTER]
        if call not in waiting:
            return None
        queue, limit = call.jobs[0].queue, call.consumer.limit or math.inf
        if blocks_loop:
            problem = (
                f"a coroutine of queue {queue} blocks its event loop while it waits for another"
                " job's result; it must await async_result() or AsyncClient.wait()"
            )
        elif len(waiting) >= slots:
            problem = f"the handlers in all slots ({slots}) are waiting for other jobs' results"
        elif sum(one.jobs[0].queue == queue for one in waiting) >= limit:
            problem = (
                f"all handlers that the limit of queue {queue} allows ({limit}) are waiting for"
                " other jobs' results"
            )
        else:
            return None
        if now - self._warned_at.get(problem, -math.inf) < REPEAT_AFTER:
            return None
        self._warned_at[problem] = now
        return problem


def warn(problem: str) -> None:
    """Log a problem that `add_poll` has returned."""
    log.warning("possible deadlock: %s. %s", problem, ADVICE)
