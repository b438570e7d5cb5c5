"""The worker's main loop, which decides what to settle, how much to claim and when to sleep."""

from __future__ import annotations

import logging
import math
import threading
import time
from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any

from .._db._conninfo import Connection
from ..client import Client
from ._call_timeout import CallTimeout
from ._consumers import AnyConsumer, BatchConsumer
from ._db_retry import DbRetry
from ._jobs import HeldJob
from ._leases import Leases
from ._listener import Listener
from ._log import log, log_job
from ._outcomes import log_outcome, outcome
from ._polling import QueuePoller, allocate
from ._prefetch import PrefetchEstimator
from ._reconnect import Outage, one_line
from ._round_trip import ClaimRequest, RoundTrip
from ._runner import Runner, RunnerEvents, Unit
from ._schedules import Schedule
from ._settlements import Settlement, from_timeout, released
from ._settler import Settler
from ._wakeup import Bell
from ._watchdog import Watchdog

CLOSE_TIMEOUT = 5.0
"""Seconds to wait for each component's threads during a graceful shutdown."""


class Dispatcher:
    """Tracks the claims and drives the components for one call of a worker's `run`."""

    def __init__(
        self,
        client: Client,
        consumers: Mapping[str, AnyConsumer],
        start_runner: Callable[[RunnerEvents], Runner],
        make_job: Callable[..., HeldJob],
        make_batch: Callable[[Iterable[Any]], Unit],
        counts: Counter[str],
        *,
        worker: str,
        concurrency: int,
        prefetch: int,
        poll_interval: float,
        drain_timeout: float,
        watchdog: Watchdog,
        call_timeout: CallTimeout,
        connect_listener: Callable[[], Connection] | None,
        schedules: Sequence[Schedule],
    ) -> None:
        self._counts = counts
        self._schedules = schedules
        self._concurrency = concurrency
        self._prefetch = prefetch
        self._drain_timeout = drain_timeout
        # Guards the state shared with the handler, lease, listener and watchdog threads.
        self._lock = threading.RLock()
        self._bell = Bell()
        self._stopping = self.aborting = self._draining = False
        self._finished: deque[Settlement] = deque()
        self._held: dict[tuple[int, int], Unit] = {}
        # Claims that were settled after a handler timeout and whose handlers are still running.
        self._timed_out: set[tuple[int, int]] = set()
        self._make_batch = make_batch
        self._pollers = {
            name: QueuePoller(name, poll_interval, consumer) for name, consumer in consumers.items()
        }
        self._estimator = PrefetchEstimator()
        self._watchdog = watchdog
        outage = Outage(log, watchdog)
        self._round_trip = RoundTrip(client, worker, make_job, call_timeout)
        self._runner = start_runner(self)
        self._leases = Leases(client, outage, self, watchdog, call_timeout)
        self._settler = Settler(self._round_trip, self._leases)
        self._db = DbRetry(self._round_trip, self._leases, outage, self)
        self._listener = connect_listener and Listener(
            client, connect_listener, outage, self._wake, call_timeout
        )

    # Called from other threads

    def stop(self, now: bool) -> None:
        """Make `run` return; with `now`, without waiting. This must be safe in signal handlers."""
        self._stopping = True
        if now:
            self.aborting = True
            self._watchdog.abort()
        self._bell.ring()

    def started(self, unit: Unit) -> None:
        """Start the handler's timeout, if it has one."""
        timeout = self._pollers[unit[0].queue].consumer.timeout
        if timeout is not None:
            self._leases.set_handler_deadline(unit, time.monotonic() + timeout.total_seconds())

    def finished(self, units: Sequence[Unit], settlements: Sequence[Settlement]) -> None:
        """Queue the settlements of finished handlers, except those that had timed out."""
        for settlement in settlements:
            if settlement.result is not None:
                self._settler.drop_invalid_result(settlement)
        with self._lock:
            for unit in units:
                self._pollers[unit[0].queue].running -= 1
            self._estimator.finished += len(units)
            if self._timed_out:
                late = {one.job.key for one in settlements} & self._timed_out
                settlements = [one for one in settlements if one.job.key not in late]
                self._timed_out -= late
            self._enqueue_settlements(settlements)

    def timed_out(self, job: HeldJob) -> None:
        """Settle a job whose handler has exceeded its timeout."""
        with self._lock:
            if job.key not in self._held or any(one.job is job for one in self._finished):
                return
            # Abandon it first: once the settlement is queued, the loop removes it from _held.
            self.abandon(job)
            self._timed_out.add(job.key)
            self._enqueue_settlements([from_timeout(self._pollers[job.queue].consumer, job)])
        if job._transaction.abortable is not None:
            # The handler's transaction locks the job's row, which would block this settlement and
            # the others in its batch.
            job._transaction.abortable.abort()

    def lost(self, job: HeldJob) -> None:
        """Count, log and abandon a job whose lease renewal was rejected."""
        with self._lock:
            self._counts["lost"] += 1
        log_job(logging.WARNING, job, "lease lost while the handler was running")
        self.abandon(job)

    def abandon(self, job: HeldJob) -> None:
        """Set `job.lost`, and cancel the handler once all of its jobs are lost."""
        job.lost.set()
        unit = self._held.get(job.key)
        if unit is not None and all(one.lost.is_set() for one in unit):
            self._runner.cancel(unit)

    def _enqueue_settlements(self, settlements: Sequence[Settlement]) -> None:
        with self._lock:
            already_woken = bool(self._finished)  # the loop always takes the whole deque
            self._finished.extend(settlements)
            if not already_woken:
                self._bell.ring()

    def _wake(self, queues: Collection[str]) -> None:
        with self._lock:
            for name in queues:
                self._pollers[name].wake()
        self._bell.ring()

    # The loop

    def run(self, until_idle: bool) -> None:
        """Process jobs until stopped or, with `until_idle`, until no job is ready."""
        try:
            self._prepare(until_idle)
            self._work(until_idle)
            self._drain()
        except Exception as error:
            # Log it now: the caller may not collect the exception until much later.
            log.error("worker stopped by an error: %s", one_line(error))
            raise
        finally:
            try:
                self._give_up_claims()
            finally:
                self._close()

    def _give_up_claims(self) -> None:
        if self.aborting:
            for unit in self._held.values():
                self._runner.cancel(unit)
            self._counts["left"] += len(self._held) + len(self._finished)
        else:
            self._counts["left"] += self._release_rest()

    def _prepare(self, until_idle: bool) -> None:
        """Check the schema and declare the schedules, waiting until the database is available.

        A missing queue is an error only with `until_idle`. Otherwise it may still be created.
        """
        while not self._stopping:
            if self._db.check(list(self._pollers) if until_idle else [], self._schedules):
                return
            self._sleep()

    def _work(self, until_idle: bool) -> None:
        while not self._stopping:
            settlements = self._take_finished()
            # A poll proves that the queues are idle only if no handler is running.
            may_finish = until_idle and not self._running
            if until_idle and settlements:
                # The finished handlers may have enqueued jobs in any queue.
                with self._lock:
                    for poller in self._pollers.values():
                        poller.poll_now()
            requests = self._plan(may_finish, bool(settlements))
            self._db.send(settlements, requests)
            if self._listener:
                watched = (poller.name for poller in self._pollers.values() if poller.watched)
                self._listener.watch(frozenset(watched))
            idle = all(poller.idle for poller in self._pollers.values())
            if may_finish and idle and not self._running and not self._finished:
                return
            self._sleep()

    def _drain(self) -> None:
        """Release unstarted jobs, and settle running ones until the drain timeout."""
        self._draining = True
        for unit in self._runner.take_pending():
            self.finished([unit], released(unit))
        deadline = time.monotonic() + self._drain_timeout
        while self._has_claims and not self.aborting and time.monotonic() < deadline:
            self._sleep(deadline)
            self._db.send(self._take_finished(), [])

    @property
    def _has_claims(self) -> bool:
        """Whether a handler is running, or a job with a valid lease has yet to be settled."""
        return bool(self._held) or any(not one.job.lost.is_set() for one in self._finished)

    def _release_rest(self) -> int:
        """Release unfinished jobs, and return the number of claims that could not be settled.

        The jobs keep their attempt, and any later results of their handlers are ignored.
        """
        settlements = self._take_finished()
        for unit in self._runner.take_pending():
            self.finished([unit], released(unit))
        settlements += self._take_finished()
        for unit in {id(unit): unit for unit in self._held.values()}.values():
            for job in unit:
                if job.key in self._held:
                    self.abandon(job)
                    settlements.append(Settlement(job, "release"))
        held = self._settler.begin(settlements)
        if held:
            self._db.send(held, [])
        # Do not count _finished: a handler may add to it after its job was released.
        left = [one for one in held if one.response is None]
        if left:
            log.warning("unsettled claims left until their leases expire: %d", len(left))
        return len(left)

    def _close(self) -> None:
        timeout = 0.0 if self.aborting else CLOSE_TIMEOUT
        if self._listener:
            self._listener.close(timeout)
        self._runner.close(0.0 if self._held else timeout)
        self._leases.close(timeout)
        self._watchdog.close(timeout)

    # Scheduling

    def _sleep(self, until: float = math.inf) -> None:
        """Sleep until there is work to do, or until the monotonic time `until`."""
        while not self.aborting and (self._draining or not self._stopping):
            with self._lock:
                pause = min(self._next_action_at(), until) - time.monotonic()
            if pause <= 0:
                return
            self._bell.wait(pause)

    def _next_action_at(self) -> float:
        if self._db.resume_at > time.monotonic():
            return self._db.resume_at
        if self._finished:
            return -math.inf
        if self._draining or self._free_slots <= 0:
            return math.inf
        polls = (poller.poll_at() for poller in self._pollers.values() if poller.capacity > 0)
        return min(polls, default=math.inf)

    @property
    def _free_slots(self) -> int:
        """The number of handler calls to claim jobs for, including prefetch."""
        return self._concurrency + min(self._prefetch, self._estimator.ahead) - self._running

    @property
    def _running(self) -> int:
        """The number of handler calls that are running or waiting to start."""
        return sum(poller.running for poller in self._pollers.values())

    def _take_finished(self) -> list[Settlement]:
        with self._lock:
            finished = list(self._finished)
            self._finished.clear()
            for settlement in finished:
                self._held.pop(settlement.job.key, None)
            self._estimator.measure()
        # This omits the claims that lost() has already counted.
        return self._settler.begin(finished)

    def _plan(self, may_finish: bool, settling: bool) -> list[ClaimRequest]:
        """Divide the free slots among the queues to poll.

        A queue is polled when it is due. A non-empty queue is also polled along with settlements,
        which need a round trip anyway.
        """
        now, free = time.monotonic(), self._free_slots
        if free <= 0:
            return []
        with self._lock:
            due = [
                poller
                for poller in self._pollers.values()
                if poller.capacity > 0
                and (poller.poll_at() <= now or (settling and not poller.empty))
            ]
            requests = [
                ClaimRequest(poller, jobs, may_finish or poller.needs_due_time)
                for poller, jobs in allocate(due, free).items()
            ]
            for request in requests:
                request.poller.begin_poll()
        return requests

    # Callbacks of DbRetry

    def resend_later(self, settlements: Sequence[Settlement]) -> None:
        """Queue the settlements again, and renew their leases until they are sent."""
        self._leases.resume_renewal(one.job for one in settlements)
        self._enqueue_settlements(settlements)

    def give_up(self, settlement: Settlement) -> None:
        """Count the claim as lost and let its lease expire."""
        self._leases.drop([settlement.job])
        with self._lock:
            self._counts["lost"] += 1

    def claimed(self, request: ClaimRequest, sent_at: float) -> None:
        """Record the result of a poll and submit its jobs to the runner."""
        if request.poller.failure_logged:
            log.info("queue %s: claiming resumed", request.poller.name)
        consumer, jobs = request.poller.consumer, request.jobs
        with self._lock:
            request.poller.end_poll(len(jobs), request.more, request.with_due_time, request.due_in)
            self._counts["claimed"] += len(jobs)
        if not jobs:
            return
        if failures := self._settler.take_unreadable(request, sent_at):
            self._enqueue_settlements(failures)
            jobs = request.jobs
        make = self._make_batch if isinstance(consumer, BatchConsumer) else tuple
        units = [
            make(batch[start : start + consumer.size])
            for batch in request.batches
            for start in range(0, len(batch), consumer.size)
        ]
        with self._lock:
            self._held.update((job.key, unit) for unit in units for job in unit)
            request.poller.running += len(units)
        if consumer.timeout is None:
            # Submit first: adding leases may wake the lease thread, which would delay handlers.
            self._runner.submit(units)
            self._leases.add(jobs, sent_at)
        else:
            # started() stores the handler's deadline in the leases, so they must exist first.
            self._leases.add(jobs, sent_at)
            self._runner.submit(units)

    def settled(self, settlements: Sequence[Settlement]) -> None:
        """Count and log the outcomes of settlements that have received a response."""
        completed, resend = self._settler.complete(settlements)
        self.resend_later(resend)
        outcomes = Counter(map(outcome, completed))
        with self._lock:
            self._counts.update(outcomes)
        if outcomes.keys() - {"acked", "released"} or any(one.error for one in completed):
            for settlement in completed:
                log_outcome(settlement, outcome(settlement))
