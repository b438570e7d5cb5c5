"""Runs jobs in the test's own thread and settles them as a worker would."""

from __future__ import annotations

import asyncio
import inspect
import logging
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, nullcontext
from dataclasses import dataclass

from ..client import AsyncClient, Client
from ..models import Job
from ..worker import (
    AbandonLease,
    AsyncHandlers,
    AsyncWorker,
    DeadLetter,
    Handlers,
    Retry,
    Snooze,
    Worker,
)
from ..worker._internal import (
    AnyConsumer,
    CallTimeout,
    ClaimRequest,
    DatabaseAccess,
    HeldJob,
    Leases,
    RoundTrip,
    Settlement,
    Settler,
    StartContext,
    TaskRegistry,
    Watchdog,
    batch_of,
    call_async_handler,
    call_handler,
    is_pattern,
    job_factory,
    log_outcome,
    outcome,
)
from ._asserts import every_job

log = logging.getLogger("pgq_sql.testing")

MAX_RUNS = 1000
"""The number of runs after which a drain without a limit raises Runaway."""

CLOSE_TIMEOUT = 5.0


class Runaway(AssertionError):
    """The queues never became empty, probably because a handler keeps enqueuing or snoozing."""


@dataclass(frozen=True, slots=True)
class Run:
    """One run of one job."""

    job: Job
    """The job as passed to the handler."""
    outcome: str
    """One of acked, retried, dead, released and lost; see `Drained`."""
    error: str | None = None
    """The error text stored with the job, or None if the job was acked or lost."""
    exception: BaseException | None = None
    """The exception that the handler raised, including `Retry`, `DeadLetter` and `Snooze`."""

    def __str__(self) -> str:
        line = f"job {self.job.job_id} in queue {self.job.queue}, attempt {self.job.attempt}: "
        return line + self.outcome + (f": {self.error.partition(chr(10))[0]}" if self.error else "")


@dataclass(frozen=True, slots=True, repr=False)
class Drained:
    """The result of a drain: its runs in order, and their number by outcome."""

    runs: tuple[Run, ...] = ()

    @property
    def acked(self) -> int:
        """The number of runs that succeeded."""
        return self._count("acked")

    @property
    def retried(self) -> int:
        """The number of runs that failed and led to a retry."""
        return self._count("retried")

    @property
    def dead(self) -> int:
        """The number of runs that raised `DeadLetter` or failed on the job's last attempt."""
        return self._count("dead")

    @property
    def released(self) -> int:
        """The number of runs that raised `Snooze`."""
        return self._count("released")

    @property
    def lost(self) -> int:
        """The number of runs whose lease expired, was abandoned or was ended by another session."""
        return self._count("lost")

    def _count(self, outcome: str) -> int:
        return sum(run.outcome == outcome for run in self.runs)

    def __repr__(self) -> str:
        return f"<Drained: {'; '.join(map(str, self.runs)) or 'no job was ready'}>"


def drain(
    client: Client,
    handlers: Handlers | TaskRegistry,
    *,
    limit: int | None = None,
    with_scheduled: bool = False,
    reraise: bool = False,
) -> Drained:
    """Run jobs until none is ready, including jobs that become ready in the meantime.

    Handlers run one at a time in the calling thread, each with a copy of its context variables.
    Jobs are claimed and settled in the database as they are by a `Worker`. `limit` is the maximum
    number of runs. Without a limit, `Runaway` is raised if a job is still ready after 1000 runs.

    With `with_scheduled=True`, the next scheduled job is promoted whenever no job is ready. Retries
    then continue until the job succeeds or is dead-lettered.

    A handler's exception settles the job and is recorded in the result. With `reraise=True` it is
    then raised again, unless it is a `Retry`, `DeadLetter`, `Snooze` or `AbandonLease`.
    Exceptions that do not derive from `Exception`, such as KeyboardInterrupt and pytest's outcomes,
    always propagate.

    `handlers` may be a `Tasks` object, whose tasks enqueue through `client` during the drain.
    """
    if isinstance(handlers, TaskRegistry):
        with nullcontext() if handlers._uses(client) else handlers.bind(client):
            return drain(
                client,
                handlers._handlers(is_async=False),
                limit=limit,
                with_scheduled=with_scheduled,
                reraise=reraise,
            )
    # This worker never runs. It validates the arguments and provides the label for the claims.
    worker = Worker(client, handlers)
    with closing(_InlineWorker(worker, client, limit, with_scheduled, reraise)) as inline:
        while (job := inline.claim()) is not None:
            call = _Call()
            (settlement,) = inline.context.copy().run(
                call_handler, inline.consumers[job.queue], batch_of([job]), lambda: None, call.run
            )
            inline.finish(settlement, call.raised)
        return Drained(tuple(inline.runs))


async def async_drain(
    client: AsyncClient,
    handlers: AsyncHandlers | TaskRegistry,
    *,
    limit: int | None = None,
    with_scheduled: bool = False,
    reraise: bool = False,
) -> Drained:
    """Like `drain`, for coroutine handlers, which run one at a time in the current event loop.

    The database calls between handlers block the event loop.
    """
    if isinstance(handlers, TaskRegistry):
        with nullcontext() if handlers._uses(client) else handlers.bind(client):
            return await async_drain(
                client,
                handlers._handlers(is_async=True),
                limit=limit,
                with_scheduled=with_scheduled,
                reraise=reraise,
            )
    worker = AsyncWorker(client, handlers)
    with ExitStack() as stack:
        stack.enter_context(worker._client)
        # Connect while the event loop is free to run the callbacks of a pool.
        await asyncio.to_thread(worker._client.check)
        inline = _InlineWorker(worker, client, limit, with_scheduled, reraise)
        stack.callback(inline.close)
        while (job := inline.claim()) is not None:
            call, consumer = _Call(), inline.consumers[job.queue]
            calling = call_async_handler(
                consumer, batch_of([job]), lambda: None, lambda: False, call.run_async
            )
            (settlement,) = await asyncio.create_task(calling, context=inline.context.copy())
            inline.finish(settlement, call.raised)
        return Drained(tuple(inline.runs))


class _Call:
    """Calls a handler and keeps its exception. It leaves the test's Django connections open."""

    raised: BaseException | None = None

    def run(self, handler: Callable[[object], object], work: object) -> object:
        try:
            return handler(work)
        except BaseException as error:
            self.raised = error
            raise

    async def run_async(
        self, handler: Callable[[object], object], work: object, returned: Callable[[], None]
    ) -> object:
        try:
            result = handler(work)
            return await result if inspect.isawaitable(result) else result
        except BaseException as error:
            self.raised = error
            raise
        finally:
            returned()


class _InlineWorker:
    """Claims and settles one job at a time in the calling thread, using a worker's components."""

    def __init__(
        self,
        worker: Worker | AsyncWorker,
        transactions: Client | AsyncClient,
        limit: int | None,
        with_scheduled: bool,
        reraise: bool,
    ) -> None:
        if limit is not None and limit < 0:
            raise ValueError(f"limit must be at least 0, not {limit}")
        self.runs: list[Run] = []
        self.context = StartContext()
        self._limit = limit
        self._with_scheduled = with_scheduled
        self._reraise = reraise
        self._client = worker._client
        self.consumers: Mapping[str, AnyConsumer] = worker._consumers
        self._watchdog = Watchdog()
        timings = worker._options.timings
        call_timeout = CallTimeout(self._watchdog, timings.call_timeout)
        make_job = job_factory(transactions, call_timeout)
        access = DatabaseAccess(self._client, call_timeout, timings, log)
        self._round_trip = RoundTrip(access, worker.worker, make_job)
        try:
            self._round_trip.check(self.consumers)
        except BaseException:
            self._watchdog.close(CLOSE_TIMEOUT)
            raise
        # A handler may stop at a breakpoint for longer than its lease.
        self._leases = Leases(access, self)
        self._settler = Settler(access, self._leases)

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
        """Settle a job, record the run, and raise the handler's exception if it must propagate."""
        outcome = self._settle(settlement)
        error = None if outcome in {"acked", "lost"} else settlement.error
        self.runs.append(Run(settlement.job, outcome, error, raised))
        if raised is None or isinstance(raised, Retry | DeadLetter | Snooze | AbandonLease):
            return
        if self._reraise or not isinstance(raised, Exception):
            raise raised

    def close(self) -> None:
        """Stop the lease and watchdog threads."""
        self._leases.close(CLOSE_TIMEOUT)
        self._watchdog.close(CLOSE_TIMEOUT)

    def lost(self, jobs: Sequence[HeldJob]) -> None:
        """Set `job.lost`. The outcome is recorded when the job is settled."""
        for job in jobs:
            job.lost.set()

    expired = overdue = lost

    def _queues(self) -> Iterator[str]:
        """Yield each named queue and each queue that matches a pattern."""
        for key in self.consumers:
            names = [key]
            if is_pattern(key):
                names = [one.queue for one in self._client.poll_queues(names)]
            yield from names

    def _claim_ready(self) -> ClaimRequest | None:
        """Claim one job from the first queue that has a ready job."""
        for queue in self._queues():
            request = ClaimRequest(queue, self.consumers[queue], n=1, with_due_time=False)
            self._round_trip.run([], [request])
            if request.jobs:
                return request
        return None

    def _promote(self) -> bool:
        """Promote the scheduled job that is due next, and return whether there was one."""
        waiting = [
            job
            for queue in self._queues()
            for job in every_job(self._client, queue=queue, state="scheduled")
        ]
        waiting.sort(key=lambda job: (job.run_at, job.job_id))
        return any(self._client.promote(job.job_id) in {"promoted", "ready"} for job in waiting)

    def _settle(self, settlement: Settlement) -> str:
        if self._leases.is_overdue(settlement.job):
            settlement.verb = "abandon"
        self._settler.drop_invalid_result(settlement)
        pending = self._settler.begin([settlement])
        self._round_trip.run(pending, [])
        self._settler.complete(pending)
        log_outcome(settlement, result := outcome(settlement))
        return result
