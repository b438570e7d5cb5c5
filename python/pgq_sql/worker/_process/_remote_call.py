"""The parent's side of one handler call in a child. `_child` lists the messages."""

from __future__ import annotations

import math
import time
from contextlib import suppress

from .._job._held_job import context_of
from .._job._location import log_location
from .._job._settlements import Settlement, from_exception, released
from .._runners._call import HandlerCall, RunnerEvents
from .._runtime._timings import Timings
from ._group import CHECK_INTERVAL, EXIT_TIMEOUT, ProcessGroup
from ._rows import to_row

START_CHECK_INTERVAL = 0.05
"""Seconds between checks whether a child has started a call of which a job is already lost."""
REPEAT_AFTER = 2 / 3
"""The fraction of the grace period after which a handler is interrupted a second time."""
DUMP_TIMEOUT = 1.0
"""Seconds that a killed child gets to write its stack."""


class RemoteCall:
    """Passes a call to a child, and relays messages until the call or the child has ended."""

    def __init__(
        self, child: ProcessGroup, call: HandlerCall, events: RunnerEvents, timings: Timings
    ) -> None:
        self._child, self._call, self._events = child, call, events
        self._jobs = {job.key: job for job in call.jobs}
        self._held = set(self._jobs)
        """The jobs that the child does not know to be lost."""
        self._knows_shutdown = False
        self._timings = timings
        self.kill_at = math.inf
        """The monotonic time at which the grace period of a cancelled call ends."""
        self._location = ""
        child.started.set(False)
        child.returned.set(False)
        call.has_returned = child.returned

    def run(self) -> list[Settlement]:
        """Return one settlement for each job. The child of a cancelled call has then ended."""
        child, call = self._child, self._call
        try:
            rows = [to_row(job) for job in call.jobs]
            child.send("call", call.consumer_name, rows, call.deadline - time.monotonic())
            while not child.killed:
                self._report_shutdown()
                timeout = min(self._report_lost_jobs(), CHECK_INTERVAL)
                if self.kill_at != math.inf:
                    break
                if (settlements := self._receive(timeout)) is not None:
                    return settlements
        except EOFError:
            if not child.killed:
                return self._after_crash()
        return self._end_child()

    def cancel(self) -> None:
        """Start to end the child, without waiting for it. Any thread can call this."""
        self.kill_at = min(self.kill_at, time.monotonic() + self._timings.child_grace)
        self._events.watchdog.wake_by(self.kill_at)
        self._child.wake()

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
            case "location", location:
                self._location = self._location or location
            case "finished", rows:
                return [Settlement(jobs[key], *rest) for key, *rest in rows]
        return None

    def _report_lost_jobs(self) -> float:
        """Return the seconds after which to call this again, even without a wakeup."""
        lost = {key for key in self._held if self._jobs[key].lost}
        if lost == self._held:
            # The worker may have cancelled the call before it had an executor.
            self.cancel()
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

    def _end_child(self) -> list[Settlement]:
        """Interrupt the handler, and relay messages until the child has exited or is killed."""
        child, call = self._child, self._call
        # The worker ignores these if it has already settled the jobs, as at a timeout.
        settlements = released(call.jobs)
        # A handler that goes on may begin another statement, which a kill would leave running.
        repeat_at = time.monotonic() + self._timings.child_grace * REPEAT_AFTER
        child.notify("interrupt")
        child.send("exit")
        with suppress(EOFError):
            while not child.killed:
                self._events.returned(call)  # the kill takes the place of any other deadline
                if repeat_at <= time.monotonic():
                    repeat_at = math.inf
                    child.notify("interrupt")
                timeout = min(repeat_at - time.monotonic(), CHECK_INTERVAL)
                settlements = self._receive(timeout) or settlements
        self._events.returned(call)
        child.close(DUMP_TIMEOUT)
        if call.is_out_of_time:
            log_location(call.jobs[0], self._location or child.last_location)
        return settlements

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
