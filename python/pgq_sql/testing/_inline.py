"""Claims and settles the jobs of a drain as a worker would."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from dataclasses import dataclass

from .._loggers import safe_logger
from ..client import AsyncClient, Client
from ..client._internal import joining
from ..errors import QueueNotFound
from ..models import Job
from ..worker import (
    AbandonLease,
    AsyncWorker,
    DeadLetter,
    JobWaiting,
    Retry,
    Snooze,
    TaskExit,
    Worker,
)
from ..worker._inline import (
    BegunWait,
    HeldJob,
    InlineClaims,
    Settlement,
    consists_of,
    first_matches,
    is_pattern,
)
from ._errors import Runaway, Stalled
from ._skipping import Skipping
from ._transactions import Transaction, for_jobs

log = safe_logger("pgq_sql.testing")

MAX_RUNS = 1000
"""The number of runs after which a drain without a limit raises Runaway."""

OUTCOMES = (Retry, DeadLetter, Snooze, AbandonLease, JobWaiting)
"""The exceptions that do not mean that a handler has failed."""


@dataclass(frozen=True, slots=True)
class Run:
    """One run of one job."""

    job: Job
    """The job as passed to the handler."""
    outcome: str
    """One of acked, retried, dead, released, cancelled, waiting and lost; see `Drained`."""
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
    """Chooses the jobs of a drain, and records their runs. Any thread can call it."""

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
        self.consumers = worker._consumers
        if transaction is None:
            transactions = joining(transactions, None)
        else:
            transactions = for_jobs(transaction, transactions)
        self._claims = InlineClaims(worker, self.client, transactions, transaction, log)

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
                if self.skipping.skip_next(self.client, queues, promoted, self.waits):
                    continue
                # A job that has become due since the claim is no longer listed as scheduled.
                job = self._claim_ready()
            if job is None:
                return None
            if self._limit is None and started == MAX_RUNS:
                self._claims.settle(Settlement(job, "release"))
                raise Runaway(
                    f"job {job.job_id} in queue {job.queue} is still ready after {MAX_RUNS} runs"
                )
            self.running.add(job.job_id)
            return job
        return None

    def finish(self, settlement: Settlement, raised: BaseException | None = None) -> None:
        """Settle a job, record the run, and raise the handler's exception if it must propagate."""
        if isinstance(raised, TaskExit):
            raised = raised.__cause__
        with self._lock:
            self.running.discard(settlement.job.job_id)
            outcome = self._claims.settle(settlement)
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
        self._claims.close()

    def _queues(self) -> Iterator[str]:
        """Yield each named queue and each queue that matches a pattern."""
        found = {
            key: [one.queue for one in self.client.poll_queues([key])] if is_pattern(key) else [key]
            for key in self.consumers
        }
        self.consumers.matches = {**self.consumers.matches, **first_matches(self.consumers, found)}
        for names in found.values():
            yield from names

    def _claim_ready(self) -> HeldJob | None:
        """Claim one job from the first queue that has a ready job."""
        while True:
            repeated_claims = self._claims.repeated_claims
            for queue in self._queues():
                try:
                    if job := self._claims.claim(queue):
                        return job
                except QueueNotFound:
                    if queue in self.consumers:
                        raise  # otherwise it matched a pattern, and was then dropped
            # A queue that has caught up may have added dead letters or follow-up jobs to an
            # earlier one.
            if self._claims.repeated_claims == repeated_claims:
                return None
