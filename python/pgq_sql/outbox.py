"""Forwards the jobs of `enqueue_outbox` to another server or to a router."""

from __future__ import annotations

import json
import threading
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from datetime import timedelta

from ._db._conninfo import AnyConnection
from ._db._socket_abort import AbortableConnection
from .client import Client
from .client._internal import database_of, for_worker
from .errors import InvalidArgument, PayloadTooLarge, UnknownOption, translated
from .worker import Batch, BatchConsumer, DeadLetter, Report, Retry, RunningJob, Worker
from .worker._internal import SWEEP_INTERVAL, Encoded, passing_json_through

__all__ = ["Forwarder"]

_CALLS_PER_BATCH = 4
"""The number of queues to which one batch is delivered at the same time."""
_SLOW_SECONDS = 2.0
"""A queue is stalled if a call took this long to fail, as it does when a host is unreachable."""
_SKIP_FACTOR = 5
"""After such a call, stalled queues are skipped for this multiple of the call's duration."""

_Failures = dict[int, Exception]


class Forwarder(Worker):
    """A `Worker` that delivers the jobs in the queue `outbox` of `source` to `target`.

    Each job is enqueued once, provided that its delivery is not repeated after more than
    `dedup_for`. A job that the target rejects as invalid is dead-lettered in the outbox. Any other
    failure, including a call that exceeds `timeout`, is retried without limit. The outbox's backoff
    applies, up to a minute or its `retry_delay`. A group's jobs are delivered one per round trip.

    It handles `concurrency` batches of up to `batch_size` jobs at a time. Several forwarders can
    serve one outbox. They take turns with other workers to sweep `source`.
    """

    def __init__(
        self,
        source: Client,
        outbox: str,
        target: Client,
        *,
        dedup_for: timedelta = timedelta(days=1),
        timeout: timedelta = timedelta(seconds=10),
        batch_size: int = 100,
        concurrency: int = 4,
        listen: bool = True,
        sweep_interval: timedelta | None = SWEEP_INTERVAL,
    ) -> None:
        for name, client in (("source", source), ("target", target)):
            if not isinstance(client, Client):
                raise TypeError(f"{name} must be a Client, not {type(client).__name__}")
        for name, duration in (("dedup_for", dedup_for), ("timeout", timeout)):
            if not isinstance(duration, timedelta):
                raise TypeError(f"{name} must be timedelta, not {type(duration).__name__}")
            if not timedelta(0) < duration <= timedelta(days=3650):
                raise InvalidArgument(f"{name} must be positive and at most 3650 days")
        # Payloads pass as text, because decoding would round their numbers.
        super().__init__(
            passing_json_through(source),
            {outbox: BatchConsumer(self._forward, size=batch_size)},
            concurrency=concurrency,
            prefetch=0,
            listen=listen,
            sweep_interval=sweep_interval,
        )
        self._target = passing_json_through(target)
        self._dedup_for, self._timeout = dedup_for, timeout
        # One deadline for all: a shard with many queues would otherwise always have one due.
        self._stalled: set[str] = set()
        self._skip_until = 0.0

    def run(self, *, signals: bool = False, until_idle: bool = False) -> Report:
        """Forward jobs as `Worker.run` processes them. `acked` counts the delivered jobs."""
        limit = self._options.concurrency * _CALLS_PER_BATCH
        self._target = for_worker(self._target, limit, self.worker, self._time_limit, bool)
        with closing(database_of(self._target).source):
            return super().run(signals=signals, until_idle=until_idle)

    def _forward(self, batch: Batch) -> list[Exception | None]:
        failures: _Failures = {}
        by_queue = defaultdict(list)
        for job in batch:
            if (queue := _destination(job.headers)) is None:
                failures[job.job_id] = DeadLetter("the job was not added by enqueue_outbox")
            else:
                by_queue[queue].append(job)
        with ThreadPoolExecutor(_CALLS_PER_BATCH, "pgq-outbox") as pool:
            for failed in pool.map(self._deliver, by_queue, by_queue.values()):
                failures |= failed
        return [failures.get(job.job_id) for job in batch]

    def _deliver(self, queue: str, jobs: list[RunningJob]) -> _Failures:
        """Deliver jobs to one queue. Halve a rejected batch until the invalid jobs are found."""
        started = time.monotonic()
        if queue in self._stalled and started < self._skip_until:
            return _retries(queue, jobs, "an earlier call timed out")
        try:
            self._call(queue, [job.payload for job in jobs])
        except (InvalidArgument, PayloadTooLarge, UnknownOption) as error:
            if half := len(jobs) // 2:
                return self._deliver(queue, jobs[:half]) | self._deliver(queue, jobs[half:])
            return {jobs[0].job_id: DeadLetter(f"queue {queue} rejected the job: {error}")}
        except Exception as error:
            now = time.monotonic()
            if now - started >= min(_SLOW_SECONDS, self._timeout.total_seconds()):
                self._stalled.add(queue)
                self._skip_until = now + _SKIP_FACTOR * (now - started)
            return _retries(queue, jobs, error)
        self._stalled.discard(queue)
        return {}

    def _call(self, queue: str, payloads: list[object]) -> None:
        database = database_of(self._target)
        for this_try in database.sessions.tries():
            with translated(), this_try, database.borrow() as conn, self._time_limit(conn):
                database.execute(
                    conn,
                    "deliver_outbox",
                    queue=queue,
                    payloads=payloads,
                    dedup_for=self._dedup_for,
                )

    @contextmanager
    def _time_limit(self, conn: AnyConnection) -> Iterator[None]:
        # statement_timeout does not end a router's wait for a shard that has stopped responding.
        with AbortableConnection(conn) as abortable:
            timer = threading.Timer(self._timeout.total_seconds(), abortable.abort)
            timer.start()
            try:
                yield
            finally:
                timer.cancel()


def _retries(queue: str, jobs: list[RunningJob], cause: object) -> _Failures:
    return {job.job_id: Retry(reason=f"cannot deliver to queue {queue}: {cause}") for job in jobs}


def _destination(headers: object) -> str | None:
    queue = json.loads(headers.text).get("queue") if isinstance(headers, Encoded) else None
    return queue if isinstance(queue, str) else None
