"""Running the jobs of a test: a worker's judgement, in the test's own thread."""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Callable, Mapping
from contextlib import closing
from dataclasses import dataclass
from functools import partial

from ..client import AsyncClient, Client
from ..models import Job
from ..worker import AsyncWorker, Worker
from ..worker._async_jobs import AsyncBatch, AsyncRunningJob
from ..worker._call_timeout import CallTimeout
from ..worker._consumers import AnyConsumer, AsyncHandlers, BatchConsumer, Handlers
from ..worker._jobs import Batch, HeldJob, RunningJob
from ..worker._leases import Leases
from ..worker._outcomes import outcome
from ..worker._polling import QueuePoller
from ..worker._reconnect import Outage
from ..worker._round_trip import ClaimRequest, RoundTrip
from ..worker._settlements import (
    DeadLetter,
    Retry,
    Settlement,
    Snooze,
    from_exception,
    from_result,
)
from ..worker._settler import Settler
from ..worker._transaction import WorkerContext
from ..worker._watchdog import Watchdog
from ._asserts import every_job

log = logging.getLogger("pgq_sql.testing")

MAX_RUNS = 1000
"""Runs after which a drain without a limit is taken for one that never ends."""

CLOSE_TIMEOUT = 5.0


class Runaway(AssertionError):
    """The jobs don't come to an end; probably a handler enqueues or puts off for ever."""


@dataclass(frozen=True, slots=True)
class Run:
    """One run of one job."""

    job: Job
    """As its handler saw it."""
    outcome: str
    """acked, retried, dead, released, or lost: ended by somebody else, or by the lease."""
    error: str | None = None
    """What is kept with the job, unless it was acked or lost."""
    exception: BaseException | None = None
    """What the handler raised, `Retry`, `DeadLetter` and `Snooze` included."""

    def __str__(self) -> str:
        line = f"job {self.job.job_id} of {self.job.queue}, attempt {self.job.attempt}: "
        return line + self.outcome + (f": {self.error.partition(chr(10))[0]}" if self.error else "")


@dataclass(frozen=True, slots=True, repr=False)
class Drained:
    """What a drain did: its runs in their order, and how many ended in which way."""

    runs: tuple[Run, ...] = ()

    @property
    def acked(self) -> int:
        """The handler returned."""
        return self._count("acked")

    @property
    def retried(self) -> int:
        """It raised, and the job will run again."""
        return self._count("retried")

    @property
    def dead(self) -> int:
        """It raised `DeadLetter`, or anything else at the job's last attempt."""
        return self._count("dead")

    @property
    def released(self) -> int:
        """It raised `Snooze`."""
        return self._count("released")

    @property
    def lost(self) -> int:
        """Ended by somebody else, or by the lease."""
        return self._count("lost")

    def _count(self, outcome: str) -> int:
        return sum(run.outcome == outcome for run in self.runs)

    def __repr__(self) -> str:
        return f"<Drained: {'; '.join(map(str, self.runs)) or 'no job was ready'}>"


def drain(
    client: Client,
    handlers: Handlers,
    *,
    limit: int | None = None,
    with_scheduled: bool = False,
    reraise: bool = False,
) -> Drained:
    """Run the jobs that are ready, and those that become so meanwhile, until there are none.

    Handlers run in this thread, one after the other; each job is claimed and settled in the
    database as `Worker` would do it. `limit`: at most so many runs. Without it 1000 runs are a
    `Runaway`.

    `with_scheduled`: when no job is ready, the next one that is due later runs as if its time had
    come, and so on: retries go on until they succeed or are dead.

    Whatever a handler raises is judged as `Worker` does, and noted in the answer. `reraise`: an
    exception that is not a `Retry`, `DeadLetter` or `Snooze` comes out, after its job was settled.
    What isn't an `Exception`, such as KeyboardInterrupt or pytest's own, always does.
    """
    # Never run: it refuses what a worker refuses, and names the claims as a worker does.
    worker = Worker(client, handlers)
    with closing(
        _InlineWorker(worker, RunningJob, client, limit, with_scheduled, reraise)
    ) as inline:
        while (job := inline.claim()) is not None:
            assert isinstance(job, RunningJob)
            consumer = inline.consumers[job.queue]
            try:
                result = consumer.handler(
                    Batch([job]) if isinstance(consumer, BatchConsumer) else job
                )
            except BaseException as error:
                inline.finish(from_exception(consumer, [job], error)[0], error)
            else:
                inline.finish(from_result(consumer, [job], result)[0])
        return Drained(tuple(inline.runs))


async def async_drain(
    client: AsyncClient,
    handlers: AsyncHandlers,
    *,
    limit: int | None = None,
    with_scheduled: bool = False,
    reraise: bool = False,
) -> Drained:
    """`drain` for handlers that are coroutines: they run in this event loop, one after the other.

    Between them it waits for the database, and holds the loop up meanwhile.
    """
    worker = AsyncWorker(client, handlers)
    with (
        closing(worker._client),
        closing(
            _InlineWorker(worker, AsyncRunningJob, client, limit, with_scheduled, reraise)
        ) as inline,
    ):
        while (job := inline.claim()) is not None:
            assert isinstance(job, AsyncRunningJob)
            consumer = inline.consumers[job.queue]
            try:
                result = await consumer.handler(
                    AsyncBatch([job]) if isinstance(consumer, BatchConsumer) else job
                )
            except BaseException as error:
                inline.finish(from_exception(consumer, [job], error)[0], error)
            else:
                inline.finish(from_result(consumer, [job], result)[0])
        return Drained(tuple(inline.runs))


class _InlineWorker:
    """A worker's parts, put together for one thread."""

    def __init__(
        self,
        worker: Worker | AsyncWorker,
        job_type: Callable[..., HeldJob],
        transactions: Client | AsyncClient,
        limit: int | None,
        with_scheduled: bool,
        reraise: bool,
    ) -> None:
        if limit is not None and limit < 0:
            raise ValueError("limit must not be negative")
        self.runs: list[Run] = []
        self._limit = limit
        self._with_scheduled = with_scheduled
        self._reraise = reraise
        self._client = worker._client
        self._client.check()
        self.consumers: Mapping[str, AnyConsumer] = worker._consumers
        self._pollers = [QueuePoller(name, math.inf, one) for name, one in self.consumers.items()]
        self._watchdog = Watchdog()
        call_timeout = CallTimeout(self._watchdog)
        make_job = partial(job_type, _context=WorkerContext(transactions, call_timeout))
        self._round_trip = RoundTrip(
            self._client._tolerant(), worker.worker, make_job, call_timeout
        )
        # A handler may stop at a breakpoint for longer than its lease.
        self._leases = Leases(
            self._client, Outage(log, self._watchdog), self, self._watchdog, call_timeout
        )
        self._settler = Settler(self._round_trip, self._leases, log)

    def claim(self) -> HeldJob | None:
        """Claim the next job to run, or return None if the drain is complete."""
        while len(self.runs) != self._limit:
            sent_at = time.monotonic()
            request = self._claim_ready()
            if request is None:
                if self._with_scheduled and self._promote():
                    continue
                return None
            (job,) = request.jobs
            self._leases.add([job], sent_at)
            if self._limit is None and len(self.runs) == MAX_RUNS:
                self._settle(Settlement(job, "release"))
                raise Runaway(
                    f"job {job.job_id} in queue {job.queue} is still ready after {MAX_RUNS} runs"
                )
            failures = self._settler.take_unreadable(request, sent_at)
            if not failures:
                return job
            self.finish(failures[0])
        return None

    def finish(self, settlement: Settlement, raised: BaseException | None = None) -> None:
        """Settle a job that has run; raise again what is to come out."""
        outcome = self._settle(settlement)
        error = None if outcome in {"acked", "lost"} else settlement.error
        self.runs.append(Run(settlement.job, outcome, error, raised))
        if raised is None or isinstance(raised, Retry | DeadLetter | Snooze):
            return
        if self._reraise or not isinstance(raised, Exception):
            raise raised

    def close(self) -> None:
        """Renew no more leases."""
        self._leases.close(CLOSE_TIMEOUT)
        self._watchdog.close(CLOSE_TIMEOUT)

    def lost(self, job: HeldJob) -> None:
        """The answer of its settlement tells enough."""
        job.lost.set()

    abandon = timed_out = lost

    def _claim_ready(self) -> ClaimRequest | None:
        """Claim a job, of the first queue that has one."""
        for poller in self._pollers:
            request = ClaimRequest(poller, n=1, with_due_time=False)
            self._round_trip.run([], [request])
            if request.jobs:
                return request
        return None

    def _promote(self) -> bool:
        """Let the job that is due next run now; False if none is."""
        waiting = [
            job
            for poller in self._pollers
            for job in every_job(self._client, queue=poller.name, state="scheduled")
        ]
        waiting.sort(key=lambda job: (job.run_at, job.job_id))
        return any(self._client.promote(job.job_id) in {"promoted", "ready"} for job in waiting)

    def _settle(self, settlement: Settlement) -> str:
        self._settler.drop_invalid_result(settlement)
        pending = self._settler.begin([settlement])
        while pending:
            self._round_trip.run(pending, [])
            _, pending = self._settler.complete(pending)
        return outcome(settlement)
