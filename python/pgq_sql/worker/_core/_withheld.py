"""Withholds the settlements of a handler that the worker stops, until that handler has ended.

The jobs stay running meanwhile, and their leases are renewed. So no worker can start a retry, a
successor, the next job of the group or an `on_failure` job beside the handler.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Sequence

from .._job._settlements import Settlement
from .._runners._call import HandlerCall

MAX_TIMEOUTS = 10
"""The longest wait for a handler after its timeout, as a multiple of that timeout."""
LEASE_MARGIN = 1 / 6
"""The last fraction of a lease. A renewal is due before it, so a lease that reaches it will end."""


def wait_after_timeout(call: HandlerCall) -> float:
    """Return the longest wait for the call's handler in seconds, or 0 if it has not timed out."""
    job = call.jobs[0]
    timeout = call.consumer._for_job(job).timeout
    return MAX_TIMEOUTS * timeout.total_seconds() if timeout and job._state.timed_out else 0


class Withheld:
    """The withheld settlements, which `send` queues when they are due.

    Callers hold the lock of `HandlerCalls`.
    """

    def __init__(self, send: Callable[[Sequence[Settlement]], None]) -> None:
        self._send = send
        self._calls: dict[HandlerCall, tuple[float, Sequence[Settlement]]] = {}
        """The monotonic time at which each call's wait ends, and its remaining settlements."""

    @property
    def calls(self) -> int:
        """The number of handlers for which settlements wait. This needs no lock."""
        return len(self._calls)

    @property
    def settlements(self) -> list[Settlement]:
        """The settlements of all calls. This needs no lock."""
        return [one for _, settlements in list(self._calls.values()) for one in settlements]

    def add(self, call: HandlerCall, settlements: Sequence[Settlement], seconds: float) -> None:
        """Withhold the call's settlements for at most that long."""
        self._calls[call] = time.monotonic() + seconds, settlements

    def send(self, call: HandlerCall) -> None:
        """Send the call's settlements, if it has any."""
        if call in self._calls:
            self._send(self._calls.pop(call)[1])

    def send_all(self) -> None:
        """Stop waiting for any handler."""
        for call in list(self._calls):
            self.send(call)

    def take_all(self) -> list[Settlement]:
        """Remove and return the settlements of all calls, without sending them."""
        settlements, self._calls = self.settlements, {}
        return settlements

    def send_due(self, now: float) -> float:
        """Send the settlements that cannot wait longer, and return the time of the next check."""
        next_check = math.inf
        for call, (until, settlements) in list(self._calls.items()):
            times = {one: min(until, _last_chance(one)) for one in settlements}
            if waiting := [one for one in settlements if times[one] > now]:
                self._calls[call] = until, waiting
                next_check = min(next_check, *(times[one] for one in waiting))
            else:
                del self._calls[call]
            if due := [one for one in settlements if times[one] <= now]:
                self._send(due)
        return next_check


def _last_chance(settlement: Settlement) -> float:
    """Return the monotonic time after which withholding the settlement is useless or harmful."""
    claim = settlement.job._claim
    if not claim.needs_settlement:
        return -math.inf  # the job is acked, cancelled or lost
    if settlement.verb == "release":
        return math.inf  # a stopping worker announces its stop, so an expiry has the same effect
    # An expiry, as at `max_run_time`, would record another error and ignore `dead_letter_on`.
    return claim.expires_at - claim.length * LEASE_MARGIN
