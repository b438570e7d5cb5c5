"""The parent's side of one handler call in a child. `_child` lists the messages."""

from __future__ import annotations

import math
import time

from .._job._held_job import context_of
from .._job._location import log_location
from .._job._settlements import Settlement, from_exception, released
from .._runners._call import HandlerCall, RunnerEvents
from ._group import CHECK_INTERVAL, EXIT_TIMEOUT, ProcessGroup
from ._rows import to_row

LOCATE_BEFORE = 0.3
"""Seconds before a timeout at which to ask for the location, so that the kill need not wait."""
START_CHECK_INTERVAL = 0.05
"""Seconds between checks whether a child has started a call of which a job is already lost."""
DUMP_TIMEOUT = 1.0
"""Seconds that a killed child gets to write its stack."""


class RemoteCall:
    """Passes a call to a child, and relays messages until the call or the child has ended."""

    def __init__(self, child: ProcessGroup, call: HandlerCall, events: RunnerEvents) -> None:
        self._child, self._call, self._events = child, call, events
        self._jobs = {job.key: job for job in call.jobs}
        self._held = set(self._jobs)
        """The jobs that the child does not know to be lost."""
        self._knows_shutdown = False
        self._began = time.monotonic()
        self._asked_for = -math.inf
        """The limit before which the child was last asked for its location."""
        self._location = ""
        child.started.set(False)
        child.returned.set(False)
        call.has_returned = child.returned

    def run(self) -> list[Settlement]:
        """Return one settlement for each job."""
        child, call = self._child, self._call
        try:
            child.send("call", [to_row(job) for job in call.jobs], call.deadline - time.monotonic())
            while not child.killed:
                self._report_shutdown()
                timeout = min(self._report_lost_jobs(), self._ask_for_location(), CHECK_INTERVAL)
                if (settlements := self._receive(timeout)) is not None:
                    return settlements
            return self._after_kill()
        except EOFError:
            return self._after_kill() if child.killed else self._after_crash()

    def kill(self) -> None:
        """Kill the child, without waiting for it. Any thread can call this."""
        # A child cannot answer while its handler holds the GIL.
        self._child.kill(dump_stack=self._call.is_out_of_time and not self._location)

    def _receive(self, timeout: float) -> list[Settlement] | None:
        """Handle the next message, if one arrives in time. Return the settlements of the last."""
        child, jobs = self._child, self._jobs
        match child.receive(timeout):
            case "claim", key, event if key in jobs:
                jobs[key]._claim.apply(event)
                child.notify("recorded")
            case "progress", key, method, value if key in jobs:
                getattr(context_of(jobs[key]).progress, method)(jobs[key], value)
                child.notify("recorded")
            case "state", key, name, value if key in jobs:
                setattr(jobs[key]._state, name, value)
            case "waiting", blocks_loop:
                self._events.waiting(self._call, blocks_loop)
            case "location", key, location if key in jobs:
                self._location = location
            case "finished", rows:
                return [Settlement(jobs[key], *rest) for key, *rest in rows]
        return None

    def _report_lost_jobs(self) -> float:
        """Return the seconds after which to call this again, even without a wakeup."""
        lost = {key for key in self._held if self._jobs[key].lost}
        if lost == self._held:
            # The worker may have cancelled the call before it had an executor.
            self.kill()
        elif lost and not self._child.started:
            # The child would ignore the keys of a call that it has not read yet.
            return START_CHECK_INTERVAL
        elif lost:
            self._held -= lost
            self._child.notify("lost", lost)
        return math.inf

    def _report_shutdown(self) -> None:
        shutdown = context_of(self._call.jobs[0]).shutdown
        if shutdown.ends_at != math.inf and not self._knows_shutdown:
            self._knows_shutdown, now = True, time.monotonic()
            self._child.notify("shutdown", shutdown.starts_at - now, shutdown.ends_at - now)

    def _ask_for_location(self) -> float:
        """Ask shortly before each time limit of the call. Return the seconds until then."""
        now = time.monotonic()
        # A lease comes close to its end only at `max_run_time`, or if renewals fail.
        leases_end = max(job._claim.expires_at for job in self._call.jobs)
        limits = [one for one in (self._call.deadline, leases_end) if one > self._asked_for]
        limit = min(limits, default=math.inf)
        # Before a very short limit, the handler first needs time to start.
        ask_at = max(limit - LOCATE_BEFORE, (self._began + limit) / 2)
        if now < ask_at:
            return ask_at - now
        self._asked_for, self._location = limit, ""
        self._child.notify("locate")
        return 0

    def _after_kill(self) -> list[Settlement]:
        call = self._call
        self._events.returned(call)
        if call.is_out_of_time:
            self._child.close(DUMP_TIMEOUT)
            log_location(call.jobs[0], self._location or self._child.last_location)
        # The worker ignores these if it has already settled the jobs, as at a timeout.
        return released(call.jobs)

    def _after_crash(self) -> list[Settlement]:
        child, call = self._child, self._call
        error = ChildProcessError(f"the handler's process {child.close(EXIT_TIMEOUT)}")
        if not child.started:
            return released(call.jobs)
        log_location(call.jobs[0], child.last_location)
        consumer = call.consumer._for_job(call.jobs[0])._for_crash()
        settlements = from_exception(consumer, call.jobs, error)
        # Any job of a batch can be the cause, and the others must not die with it.
        settlements[0].is_crash = len(settlements) == 1
        return settlements
