"""The worker's main loop, which decides what to settle, how much to claim and when to sleep."""

from __future__ import annotations

import math
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence

from ..._db._conninfo import Connection
from ...errors import QueueNotFound
from .._database._access import DatabaseAccess
from .._database._exchange import RoundTrip
from .._database._leases import Leases
from .._database._listener import Listener
from .._database._protocols import ClaimRequest
from .._database._retry import DbRetry
from .._database._settler import Settler
from .._handlers._consumers import AnyConsumer, BatchConsumer
from .._handlers._outcome_log import log_outcome
from .._handlers._settlements import Settlement, outcome
from .._job._held_job import HeldJob
from .._job._jobs import batch_of
from .._options import Options
from .._runners._call import (
    ABANDONED,
    STUCK,
    UNSETTLED,
    HandlerCall,
    Runner,
    RunnerEvents,
)
from .._runtime._log import log
from .._runtime._outage import one_line
from .._runtime._watchdog import Bell
from .._services._new_queues import CREATE_HINT
from .._services._reporter import Reporter
from .._services._sweeper import Sweeper
from .._status import Health
from ._handler_calls import HandlerCalls
from ._polling import Queues

CLOSE_TIMEOUT = 5.0
"""Seconds to wait for each component's threads during a graceful shutdown."""


class Dispatcher:
    """Drives the components for one call of a worker's `run`."""

    def __init__(
        self,
        access: DatabaseAccess,
        consumers: Mapping[str, AnyConsumer],
        start_runner: Callable[[RunnerEvents], Runner],
        make_job: Callable[..., HeldJob],
        counts: Counter[str],
        *,
        worker: str,
        options: Options,
        connect_listener: Callable[[], Connection] | None,
    ) -> None:
        self._counts = counts
        self._options = options
        self._bell = Bell()
        self._prepared = self._stopping = self.aborting = self._draining = False
        self._pollers = Queues(consumers, options)
        self._access, watchdog = access, access.watchdog
        self._round_trip = RoundTrip(access, worker, make_job)
        self._calls = HandlerCalls(
            options, self._pollers, start_runner, self._check_result, counts, watchdog, self._bell
        )
        self._lock = self._calls.lock
        self._leases = Leases(access, self._calls, options.renew_interval)
        self._settler = Settler(access, self._leases)
        self._db = DbRetry(access, self._round_trip, self._leases, self)
        self._reporter = Reporter(
            access,
            self._calls,
            worker=worker,
            queues=consumers,
            concurrency=options.slots,
            interval=options.report_interval,
        )
        self._sweeper = Sweeper(access, options.sweep_interval, self._bell.ring)
        self._awaits_sweep = False
        self._listener = connect_listener and Listener(access, connect_listener, self._wake)

    # Called from other threads

    def stop(self, now: bool) -> None:
        """Make `run` return; with `now`, without waiting. This must be safe in signal handlers."""
        self._stopping = True
        if now:
            self.aborting = True
            self._access.watchdog.abort()
        self._bell.ring()

    def health(self) -> Health:
        """Return the worker's health. This takes no lock, so that it cannot block."""
        stuck, outage = len(self._calls.in_state(STUCK)), self._access.outage.cause
        failing = [one.name for one in list(self._pollers.values()) if one.failure_logged]
        conditions = {
            f"handlers that timed out and still occupy a slot: {stuck}": stuck,
            f"the database is unavailable: {outage}": outage,
            f"cannot claim from these queues: {', '.join(failing)}": failing,
            "the worker is starting": not (self._prepared and self._calls.had_slots),
            "the worker is stopping": self._stopping,
        }
        problems = tuple(text for text, applies in conditions.items() if applies)
        abandoned = len(self._calls.in_state(ABANDONED))
        return Health(not stuck, not problems, problems, abandoned)

    def _check_result(self, settlement: Settlement) -> None:
        self._settler.drop_invalid_result(settlement)

    def _wake(self, queues: Collection[str]) -> None:
        with self._lock:
            for name in queues:
                if poller := self._pollers.get(name):
                    poller.wake()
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
            handlers_running = any(map(self._calls.in_state, (UNSETTLED, STUCK)))
            try:
                self._counts["left"] += self._release_rest()
            finally:
                self._close(handlers_running)

    def _prepare(self, until_idle: bool) -> None:
        """Check the schema and declare the schedules, waiting until the database is available.

        A missing queue is an error only with `until_idle`. Otherwise it may still be created.
        """
        while not self._stopping:
            if self._db.check(list(self._pollers), until_idle, self._options):
                self._prepared = True
                self._reporter.start()
                self._sweeper.start()
                # Such a worker may not live until its first turn, so it asks before it returns.
                self._awaits_sweep = until_idle and self._sweeper.running
                return
            self._sleep()

    def _work(self, until_idle: bool) -> None:
        while not self._stopping:
            if self._calls.prefetch.deadline <= time.monotonic():
                self._calls.release_waiting()
            settlements = self._take_finished()
            # A poll proves that the queues are idle only if no handler is running.
            may_finish = until_idle and not self._calls.active
            if swept := self._awaits_sweep and self._sweeper.awaited_until <= time.monotonic():
                self._awaits_sweep = False
            if swept or (until_idle and settlements):
                # The sweep or the finished handlers may have added jobs to any queue.
                with self._lock:
                    for poller in self._pollers.values():
                        poller.poll_now()
            requests = self._plan(may_finish, bool(settlements))
            self._db.send(settlements, requests)
            if self._listener:
                self._listener.watch(self._pollers.watched())
            idle = all(poller.idle for poller in self._pollers.values())
            if idle:
                # The queues are empty, so no released last attempt needs a long pause.
                self._calls.prefetch.shorten_pause(1)
            if may_finish and idle and not self._calls.active and not self._calls.settlements:
                if not self._awaits_sweep:
                    return
                self._sweeper.request()
            self._sleep()

    def _drain(self) -> None:
        """Release unstarted jobs, and settle running ones until the drain timeout."""
        self._draining, self._awaits_sweep = True, False
        self._calls.release_waiting()
        seconds = self._options.drain_timeout.total_seconds()
        deadline = time.monotonic() + seconds
        running = len(self._calls.in_state(UNSETTLED))
        if running and not self.aborting:
            log.info("stopping: waiting up to %g s for running handlers (%d)", seconds, running)
        while self._has_claims and not self.aborting and time.monotonic() < deadline:
            self._sleep(deadline)
            self._db.send(self._take_finished(), [])

    @property
    def _has_claims(self) -> bool:
        """Whether a handler is running, or a job with a valid lease has yet to be settled."""
        with self._lock:
            valid = any(not one.job.lost for one in self._calls.settlements)
            return valid or bool(self._calls.in_state(UNSETTLED))

    def _release_rest(self) -> int:
        """Release unfinished jobs, and return the number of claims that could not be settled.

        The jobs keep their attempt, and any later results of their handlers are ignored.
        """
        self._calls.release_all()
        held = self._take_finished()
        if self.aborting:
            return len(held)
        self._db.send(held, [])
        left = [one for one in held if one.response is None]
        if left:
            log.warning("unsettled claims left until their leases expire: %d", len(left))
        return len(left)

    def _close(self, handlers_running: bool) -> None:
        timeout = 0.0 if self.aborting else CLOSE_TIMEOUT
        self._sweeper.close()
        self._reporter.close(final=not self.aborting)
        if self._listener:
            self._listener.close(timeout)
        self._calls.runner.close(0.0 if handlers_running else timeout)
        self._leases.close(timeout)
        self._access.watchdog.close(timeout)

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
        if self._calls.settlements:
            return -math.inf
        times = [self._calls.prefetch.deadline]
        if self._awaits_sweep:
            times.append(self._sweeper.awaited_until)
        if not self._draining and self._calls.wanted > 0:
            times += (poller.poll_at() for poller in self._pollers.values() if poller.capacity > 0)
        return min(times)

    def _take_finished(self) -> list[Settlement]:
        # `begin` omits the settlements of claims that the worker has already counted as lost.
        return self._settler.begin(self._calls.take_settlements())

    def _plan(self, may_finish: bool, settling: bool) -> list[ClaimRequest]:
        if (free := self._calls.wanted) <= 0:
            return []
        protocol = self._round_trip.protocol
        free = min(free, self._options.slots + protocol.max_prefetch)
        with self._lock:
            return self._pollers.plan(
                free, may_finish=may_finish, settling=settling, can_poll=protocol.can_poll
            )

    # Callbacks of DbRetry

    def resend_later(self, settlements: Sequence[Settlement]) -> None:
        """Queue the settlements again, and renew their leases until they are sent."""
        self._leases.resume_renewal(one.job for one in settlements)
        self._calls.add_settlements(settlements)

    def give_up(self, settlement: Settlement) -> None:
        """Count the claim as lost and let its lease expire."""
        self._leases.drop([settlement.job])
        with self._lock:
            self._counts["lost"] += 1

    def claimed(self, request: ClaimRequest, sent_at: float) -> None:
        """Record the result of a poll and submit its jobs to the runner."""
        poller, consumer, jobs = self._pollers[request.queue], request.consumer, request.jobs
        if poller.failure_logged:
            log.info("queue %s: claiming resumed", poller.name)
        with self._lock:
            self._pollers.record(request)
            if not jobs:
                return
            self._counts["claimed"] += len(jobs)
            self._calls.activity[poller.name].add_claim(jobs)
        if failures := self._settler.take_unreadable(request, sent_at):
            self._calls.add_settlements(failures)
            jobs = request.jobs
        if isinstance(consumer, BatchConsumer):
            calls = [
                HandlerCall(consumer, batch_of(batch[start : start + consumer.size]))
                for batch in request.batches
                for start in range(0, len(batch), consumer.size)
            ]
        else:
            calls = [HandlerCall(consumer, (job,)) for job in jobs]
        if calls:
            self._leases.add(jobs, sent_at)
            self._calls.submit(poller, calls, request.size)

    def claim_rejected(self, request: ClaimRequest, error: Exception) -> None:
        """Postpone the queue's next poll, and log its first failure."""
        poller = self._pollers[request.queue]
        with self._lock:
            poller.failed()
            if isinstance(error, QueueNotFound) and self._pollers.remove_dropped(poller):
                return
        if not poller.failure_logged:
            poller.failure_logged = True
            hint = f". {CREATE_HINT}" if isinstance(error, QueueNotFound) else ""
            log.error("queue %s: cannot claim: %s%s", poller.name, one_line(error), hint)
            if isinstance(error, QueueNotFound) and self._options.find_shard:
                log.error(
                    "queue %s: if it has moved to another shard, restart the worker", poller.name
                )

    def claim_later(self, request: ClaimRequest) -> None:
        """Poll the queue again as soon as the backoff ends."""
        self._pollers[request.queue].poll_now()

    def settled(self, settlements: Sequence[Settlement]) -> None:
        """Count and log the outcomes of settlements that have received a response."""
        self._settler.complete(settlements)
        by_queue: defaultdict[str, list[str]] = defaultdict(list)
        for one in settlements:
            by_queue[one.job.queue].append(outcome(one))
        unusual = False
        with self._lock:
            for queue, outcomes in by_queue.items():
                for name in set(outcomes):
                    count = outcomes.count(name)
                    self._counts[name] += count
                    self._calls.activity[queue].add_outcome(name, count)
                    unusual |= name not in ("acked", "released")
        if unusual or any(one.error for one in settlements):
            for settlement in settlements:
                log_outcome(settlement, outcome(settlement))
