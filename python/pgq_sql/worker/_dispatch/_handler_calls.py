"""Tracks claimed jobs until their settlements are ready to send."""

from __future__ import annotations

import logging
import math
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from operator import attrgetter

from .._handlers._jobs import HeldJob
from .._handlers._settlements import Settlement, from_timeout, left_to_expire, released
from .._options import Options
from .._runners._call import Runner, RunnerEvents, Unit
from .._runtime._log import log_job
from .._runtime._watchdog import Watchdog
from .._wakeup import Bell
from ._activity import Activity
from ._polling import QueuePoller
from ._prefetch import Prefetch

_lost = attrgetter("lost")


class HandlerCalls:
    """Passes units to the runner, enforces handler timeouts and collects the settlements.

    A unit waits, runs and finishes. If it times out, its jobs are settled at once and its handler
    is cancelled. A handler that does not stop is *abandoned*, which frees its slot, or else is
    *stuck*. The dictionaries and sets of units are keyed by `id(unit)`.
    """

    def __init__(
        self,
        options: Options,
        pollers: Mapping[str, QueuePoller],
        start_runner: Callable[[RunnerEvents], Runner],
        check_result: Callable[[Settlement], None],
        counts: Counter[str],
        watchdog: Watchdog,
        bell: Bell,
    ) -> None:
        self._max_abandoned = options.max_abandoned
        self._timings = options.timings
        self._pollers = pollers
        self._check_result = check_result
        self._counts = counts
        self._watchdog = watchdog
        self._bell = bell
        self.lock = threading.RLock()
        """Guards this object, the pollers and the counts."""
        self.prefetch = Prefetch(options.prefetch)
        self.unsettled: dict[int, Unit] = {}
        """The units that have no settlements yet."""
        self.settlements: list[Settlement] = []
        self.active = 0
        """The number of units that occupy a slot or wait for one."""
        self.abandoned: set[int] = set()
        self.stuck: set[int] = set()
        self._deadlines: dict[int, tuple[float, Unit]] = {}
        self._started_at: dict[int, float] = {}
        self.activity: defaultdict[str, Activity] = defaultdict(Activity)
        self.had_slots = options.processes is None
        """False until the first child process is ready."""
        self.runner = start_runner(self)
        watchdog.add(self._check_deadlines)

    # Called by the dispatcher

    @property
    def wanted(self) -> int:
        """The number of handler calls to claim jobs for, including prefetch."""
        slots = self.runner.slots
        return self.prefetch.wanted(slots - self.active) if slots else 0

    def submit(self, poller: QueuePoller, units: list[Unit], size: int) -> None:
        """Queue the units of one claim, which have `size` bytes together."""
        unit_bytes = size / len(units)
        units = self._protect_last_attempts(units)
        with self.lock:
            self.unsettled.update({id(unit): unit for unit in units})
            poller.running += len(units)
            self.active += len(units)
        self.prefetch.add(units, unit_bytes, self._timings.max_prefetch_wait)
        self.runner.wake(len(units))

    def _protect_last_attempts(self, units: list[Unit]) -> list[Unit]:
        """Start or release each last attempt now: a crash would dead-letter it while it waits."""
        last = {id(unit): unit for unit in units for job in unit if job.attempt >= job.max_attempts}
        if not last:
            return units
        idle = max(self.runner.slots - self.active, 0)
        urgent = list(last.values())
        if len(last) == len(units):
            self.prefetch.pause(1)
        for unit in urgent[idle:]:
            self.add_settlements(released(unit))
            # Do not prefetch until the job has passed through the backlog again.
            self.prefetch.pause(1 + 2 * (unit[0].observed_at - unit[0].run_at).total_seconds())
        if len(units) <= idle:
            return units
        return urgent[:idle] + [unit for unit in units if id(unit) not in last]

    def release_waiting(self) -> None:
        """Release the units that have not started."""
        for unit in self.prefetch.take_all():
            with self.lock:
                self._free_slot(unit)
                self._settle(unit, released(unit))

    def release_all(self) -> None:
        """Release all units and cancel their handlers, whose results are then ignored."""
        self.release_waiting()
        with self.lock:
            for unit in list(self.unsettled.values()):
                self._settle(unit, released(unit))
                self._cancel(unit)

    def add_settlements(self, settlements: Sequence[Settlement]) -> None:
        """Queue settlements and wake the dispatcher."""
        with self.lock:
            self.settlements += settlements
        self._bell.ring()

    def take_settlements(self) -> list[Settlement]:
        """Remove and return the queued settlements."""
        with self.lock:
            taken, self.settlements = self.settlements, []
            self.prefetch.measure()
        return taken

    # Called by the reporter

    def take_activity(self) -> dict[str, Activity]:
        """Remove and return the figures of each queue."""
        with self.lock:
            taken, self.activity = self.activity, defaultdict(Activity)
        return taken

    def running_jobs(self) -> int:
        """Return the number of unsettled jobs whose handler has started."""
        with self.lock:
            return sum(len(unit) for key, unit in self.unsettled.items() if key in self._started_at)

    # RunnerEvents

    def slot_added(self) -> None:
        self.had_slots = True
        self._bell.ring()

    def start_next(self) -> Unit | None:
        while (unit := self.prefetch.take()) is not None:
            # The dispatcher may be waiting for room. Each slot may just have added two places.
            if self.prefetch.room <= 2 * self.runner.slots:
                self._bell.ring()
            if any(map(_lost, unit)):
                # Another worker may have the job by now.
                self.finished(unit, released(unit))
                continue
            self._started_at[id(unit)] = time.monotonic()
            if timeout := self._pollers[unit[0].queue].consumer._for_job(unit[0]).timeout:
                self._set_deadline(unit, timeout.total_seconds())
            return unit
        return None

    def returned(self, unit: Unit) -> None:
        if id(unit) in self._deadlines:
            with self.lock:
                self._deadlines.pop(id(unit), None)
                self.stuck.discard(id(unit))

    def finished(self, unit: Unit, settlements: Sequence[Settlement]) -> None:
        for settlement in settlements:
            if settlement.result is not None:
                self._check_result(settlement)
        with self.lock:
            self.returned(unit)  # `overdue` may have set a deadline since the handler returned
            if id(unit) in self.abandoned:
                self.abandoned.remove(id(unit))
                return
            self.prefetch.finished += 1
            self._free_slot(unit)
            self._settle(unit, settlements)

    # LeaseEvents

    def lost(self, jobs: Sequence[HeldJob]) -> None:
        with self.lock:
            self._counts["lost"] += len(jobs)
        for job in jobs:
            log_job(logging.WARNING, job, "lease lost while the handler was running")
        self.expired(jobs)

    def expired(self, jobs: Sequence[HeldJob]) -> None:
        """Set `job.lost`, and cancel the handlers whose jobs are all lost."""
        for job in jobs:
            job.lost.set()
        with self.lock:
            for unit in self.unsettled.values():
                if all(job.lost for job in unit):
                    self.runner.cancel(unit)

    def overdue(self, jobs: Sequence[HeldJob]) -> None:
        """Stop the handlers that have no job left, as after a timeout.

        The database records the failure. A release could still arrive in time and undo the attempt.
        """
        keys = {job.key for job in jobs}
        with self.lock:
            for key, unit in list(self.unsettled.items()):
                started = key in self._started_at and any(job.key in keys for job in unit)
                if started and all(job.lost or job.key in keys for job in unit):
                    self._set_deadline(unit, self._timings.cancel_grace)
                    self._interrupt(unit, left_to_expire(unit, "max_run_time exceeded"))

    # Timeouts

    def _set_deadline(self, unit: Unit, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        with self.lock:
            self._deadlines[id(unit)] = deadline, unit
        self._watchdog.wake_by(deadline)

    def _check_deadlines(self, now: float) -> float:
        with self.lock:
            for deadline, unit in list(self._deadlines.values()):
                if deadline <= now:
                    self._set_deadline(unit, self._timings.cancel_grace)
                    if id(unit) in self.unsettled:
                        self._time_out(unit)
                    else:
                        self._abandon(unit)
            return min((deadline for deadline, _ in self._deadlines.values()), default=math.inf)

    def _time_out(self, unit: Unit) -> None:
        consumer = self._pollers[unit[0].queue].consumer
        self._interrupt(unit, [from_timeout(consumer, job) for job in unit])

    def _interrupt(self, unit: Unit, settlements: Sequence[Settlement]) -> None:
        self._settle(unit, settlements)
        self._cancel(unit)
        for job in unit:
            # The handler's transaction locks the job's row, which would block the settlement.
            if (connection := job._transaction.abortable) is not None:
                connection.abort()

    def _abandon(self, unit: Unit) -> None:
        allowed = len(self.abandoned) < self._max_abandoned
        message = "the handler did not stop after its timeout"
        if allowed and self.runner.replace(unit):
            self.returned(unit)
            self.abandoned.add(id(unit))
            self._free_slot(unit)
            log_job(logging.WARNING, unit[0], f"{message} and was abandoned")
        elif id(unit) not in self.stuck:
            self.stuck.add(id(unit))
            log_job(
                logging.ERROR,
                unit[0],
                f"{message} and %s, so the worker is unhealthy; consider --processes",
                "cannot be replaced" if allowed else f"{self._max_abandoned} are already abandoned",
            )

    # The callers of these hold the lock.

    def _free_slot(self, unit: Unit) -> None:
        self._pollers[unit[0].queue].running -= 1
        self.active -= 1
        self._bell.ring()

    def _settle(self, unit: Unit, settlements: Sequence[Settlement]) -> None:
        """Record the run time and queue the settlements, unless the unit already has some."""
        key = id(unit)
        if (started_at := self._started_at.pop(key, None)) is not None:
            seconds = time.monotonic() - started_at
            activity = self.activity[unit[0].queue]
            activity.runs += 1
            activity.run_seconds += seconds
            if seconds > activity.max_run_seconds:
                activity.max_run_seconds = seconds
        if self.unsettled.pop(key, None) is not None:
            self.settlements += settlements
            self._bell.ring()

    def _cancel(self, unit: Unit) -> None:
        for job in unit:
            job.lost.set()
        self.runner.cancel(unit)
