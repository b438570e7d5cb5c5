"""Claims and settles the jobs of a drain as a worker would."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from .._text._loggers import safe_logger
from ..client import AsyncClient, Client
from ..client._internal import joining
from ..errors import QueueNotFound
from ..models import Job
from ..worker import AbandonLease, AsyncWorker, DeadLetter, JobWaiting, Retry, Snooze, Worker
from ..worker._claim import SETTLE
from ..worker._database._access import DatabaseAccess
from ..worker._database._exchange import Exchange
from ..worker._database._leases import Leases
from ..worker._database._messages import ClaimRequest, Reply
from ..worker._database._progress import ProgressWriter
from ..worker._database._protocols import Claimer
from ..worker._handlers._consumers import AnyConsumer, is_pattern
from ..worker._handlers._outcome_log import log_outcome
from ..worker._handlers._settlements import Settlement, conclude
from ..worker._job._held_job import BegunWait, HeldJob, StepState, WorkerContext
from ..worker._job._jobs import job_factory
from ..worker._job._outcomes import consists_of
from ..worker._runners._loops import TaskExit
from ..worker._runtime._call_timeout import CallTimeout
from ..worker._runtime._watchdog import Watchdog
from ..worker._services._startup import check_schema
from ._joined import LEASE, JoinedAccess, JoinedProgress, repeat_own_calls
from ._skipping import Skipping
from ._transactions import Transaction, for_jobs

log = safe_logger("pgq_sql.testing")

MAX_RUNS = 1000
"""The number of runs after which a drain without a limit raises Runaway."""

CLOSE_TIMEOUT = 5.0

OUTCOMES = (Retry, DeadLetter, Snooze, AbandonLease, JobWaiting)
"""The exceptions that do not mean that a handler has failed."""


class Runaway(AssertionError):
    """The queues never became empty, probably because a handler keeps enqueuing or snoozing."""

    __module__ = "pgq_sql.testing"


class Stalled(AssertionError):
    """A wait without a timeout cannot end, because the drain cannot run the awaited job."""

    __module__ = "pgq_sql.testing"


@dataclass(frozen=True, slots=True)
class Run:
    """One run of one job."""

    job: Job
    """The job as passed to the handler."""
    outcome: str
    """One of acked, retried, dead, released, waiting and lost; see `Drained`."""
    error: str | None = None
    """The error text stored with the job, or None if the job was acked or lost."""
    exception: BaseException | None = None
    """The exception that the handler raised, including `Retry`, `DeadLetter` and `Snooze`."""
    wait: str | None = None
    """The name of the wait or sleep if the outcome is waiting."""

    def __str__(self) -> str:
        line = f"job {self.job.job_id} in queue {self.job.queue}, attempt {self.job.attempt}: "
        line += self.outcome + (f" for {self.wait!r}" if self.wait else "")
        return line + (f": {self.error.partition(chr(10))[0]}" if self.error else "")


class InlineWorker:
    """Claims and settles one job at a time, using a worker's components. Any thread can call it."""

    def __init__(
        self,
        worker: Worker | AsyncWorker,
        transactions: Client | AsyncClient,
        limit: int | None,
        skipping: Skipping,
        reraise: bool,
        transaction: Transaction | None,
    ) -> None:
        if limit is not None and limit < 0:
            raise ValueError(f"limit must be at least 0, not {limit}")
        self.runs: list[Run] = []
        self.running: set[int] = set()
        """The ids of the claimed jobs. There are several while a handler waits for a result."""
        self.closed = False
        self._lock = threading.RLock()
        self._limit = limit
        self.skipping = skipping
        self.waits: dict[int, tuple[BegunWait, ...]] = {}
        """The waits of each job whose last run ended in one."""
        self._reraise = reraise
        self.transaction = transaction
        """The test's transaction, if the jobs run in it."""
        self.client = joining(worker._client, transaction.current if transaction else None)
        self.consumers: Mapping[str, AnyConsumer] = worker._consumers
        self._watchdog = Watchdog()
        timings = worker._options.timings
        call_timeout = CallTimeout(self._watchdog, timings.call_timeout)
        progress: ProgressWriter | JoinedProgress
        if transaction is None:
            access = DatabaseAccess(self.client, call_timeout, timings, log)
            progress, transactions = ProgressWriter(access), joining(transactions, None)
        else:
            access = JoinedAccess(self.client, call_timeout, timings, log)
            progress, transactions = JoinedProgress(), for_jobs(transaction, transactions)
        make_job = job_factory(WorkerContext(transactions, call_timeout, progress, log))
        claimer = Claimer(worker.worker, make_job, LEASE if transaction else None)
        self._exchange = Exchange(access, claimer, progress.flush)
        try:
            check_schema(access, self.consumers)
        except BaseException:
            self._watchdog.close(CLOSE_TIMEOUT)
            raise
        # A handler may stop at a breakpoint for longer than its lease.
        self._leases = Leases(access, self)

    def claim(self) -> HeldJob | None:
        """Claim the next job to run, or return None if the drain is complete."""
        with self._lock:
            return None if self.closed else self._claim()

    def _claim(self) -> HeldJob | None:
        promoted: set[int] = set()
        while (started := len(self.runs) + len(self.running)) != self._limit:
            job = self._claim_ready()
            if job is None and self.skipping:
                queues = list(self._queues())
                if self.skipping.skip_next(
                    self.client, self.transaction, queues, promoted, self.waits
                ):
                    continue
                # A job that has become due since the claim is no longer listed as scheduled.
                job = self._claim_ready()
            if job is None:
                return None
            if self._limit is None and started == MAX_RUNS:
                self._settle(Settlement(job, "release"))
                raise Runaway(
                    f"job {job.job_id} in queue {job.queue} is still ready after {MAX_RUNS} runs"
                )
            self.running.add(job.job_id)
            job._state.steps = StepState(savepoints=self.transaction)
            return job
        return None

    def finish(self, settlement: Settlement, raised: BaseException | None = None) -> None:
        """Settle a job, record the run, and raise the handler's exception if it must propagate."""
        if isinstance(raised, TaskExit):
            raised = raised.__cause__
        with self._lock:
            self.running.discard(settlement.job.job_id)
            outcome = self._settle(settlement)
            error = None if outcome in {"acked", "lost"} else settlement.error
            job, name = settlement.job, None
            self.waits.pop(job.job_id, None)
            if outcome == "released" and (waits := job._state.begun_waits):
                outcome, name, self.waits[job.job_id] = "waiting", waits[0].name, waits
            self.runs.append(Run(job, outcome, error, raised, name))
        if raised is None or consists_of(raised, *OUTCOMES):
            return
        if (
            self._reraise
            or isinstance(raised, Runaway | Stalled)
            or not isinstance(raised, Exception)
        ):
            raise raised

    def close(self) -> None:
        """Stop the lease and watchdog threads."""
        self.closed = True
        self._leases.close(CLOSE_TIMEOUT)
        self._watchdog.close(CLOSE_TIMEOUT)

    def lost(self, jobs: Sequence[HeldJob]) -> None:
        """Set `job.lost`. The outcome is recorded when the job is settled."""
        for job in jobs:
            job.lost.set()

    expired = lost

    def _queues(self) -> Iterator[str]:
        """Yield each named queue and each queue that matches a pattern."""
        for key in self.consumers:
            names = [key]
            if is_pattern(key):
                names = [one.queue for one in self.client.poll_queues(names)]
            yield from names

    def _claim_ready(self) -> HeldJob | None:
        """Claim one job from the first queue that has a ready job."""
        for queue in self._queues():
            try:
                if job := self._claim_from(queue):
                    return job
            except QueueNotFound:
                if queue in self.consumers:
                    raise  # otherwise it matched a pattern, and was then dropped
        return None

    def _claim_from(self, queue: str) -> HeldJob | None:
        request = ClaimRequest(queue, self.consumers[queue], n=1, with_due_time=True)
        while True:
            reply = self._send([], [request])
            (poll,) = reply.polls
            for job in poll.jobs:
                # No other thread can renew a lease in the test's transaction.
                job._claim.is_final = self.transaction is not None
                self._leases.add([job], reply.sent_at)
                return job
            if not poll.stopped_early:
                return None

    def _settle(self, settlement: Settlement) -> str:
        job, response = settlement.job, "lost"
        if job._claim.is_overdue(time.monotonic()):
            settlement.verb = "abandon"
        if self.transaction is not None:
            repeat_own_calls(self.client, job)
        job._claim.apply(SETTLE)
        if not job._claim.has_ended:
            response = self._send([settlement], []).responses[settlement]
        outcome = conclude(settlement, response) or "lost"
        self._leases.drop([job])
        log_outcome(settlement, outcome, response)
        return outcome

    def _send(self, settlements: list[Settlement], requests: list[ClaimRequest]) -> Reply:
        reply = self._exchange.send(settlements, requests)
        if reply.failure:
            raise reply.failure.error
        return reply
