"""Runs a pattern of traffic beside workers with free slots, and measures its jobs' extra waits."""

import itertools
import threading
import time
from collections import defaultdict
from contextlib import ExitStack, contextmanager

from harness.load.actor_pool import ActorPool
from harness.load.control_loop import ControlLoop
from pgq_sql import Client, Worker

START_TIMEOUT = 30
"""The seconds after which a job counts as never started."""


class Pickup:
    """The workers, producers and measurements of one pattern, in a database of its own."""

    def __init__(self, dsn, seed):
        self._pool = ActorPool(dsn, seed, reconnect=False)
        self.client = Client(dsn)
        self.stopping = threading.Event()
        """Set before the workers stop, so that a handler may wait for it."""
        self._control = ControlLoop(dsn)
        self._cleanup = ExitStack()
        self._workers = []
        self._actors = {}
        self._numbers = itertools.count()
        self._series = defaultdict(list)
        self._started_at = {}
        self._job_started = threading.Condition()

    @contextmanager
    def prepared(self, pattern):
        """Creates the pattern's queues, and runs its workers until the block ends."""
        with self.client, self._control.listening(), self._cleanup:
            try:
                self._actors = {str(n): (1, actor) for n, actor in enumerate(pattern(self))}
                yield self
            finally:
                self.stopping.set()

    def wait_for_workers(self):
        self._pool.wait_until(
            lambda: all(worker.health().ready for worker in self._workers), "the workers"
        )

    def produce(self, seconds):
        """Runs the pattern's producers, and then waits for their jobs to start."""
        with self._pool.running(self._actors):
            self._pool.sleep(seconds)
        self.wait_for_start([*itertools.chain(*self._series.values())])

    def start_worker(self, queue, handler=lambda _: None, **options):
        """Starts a worker that records the first start of a numbered job, and calls `handler`."""

        def handle(job):
            now = time.monotonic()
            if "number" in job.payload:
                with self._job_started:
                    self._started_at.setdefault(job.payload["number"], now)
                    self._job_started.notify_all()
            handler(job)

        client = self._cleanup.enter_context(Client(self._pool.dsn))
        worker = Worker(client, {queue: handle}, **options)
        thread = threading.Thread(target=worker.run)
        thread.start()
        self._cleanup.callback(thread.join)
        self._cleanup.callback(worker.stop)
        self._workers.append(worker)

    def enqueue(self, conn, queue, series, payloads=({},), before_commit=lambda: None):
        """Commits jobs whose extra waits belong to `series`, and returns their numbers."""
        numbers = [next(self._numbers) for _ in payloads]
        with conn.transaction():
            for number, payload in zip(numbers, payloads, strict=True):
                self.client.enqueue(queue, payload | {"number": number}, conn=conn)
            self._control.announce(conn, numbers)
            before_commit()
        self._series[series] += numbers
        return numbers

    def wait_for_start(self, numbers):
        """Waits up to `START_TIMEOUT`. `never_started` counts the jobs that remain."""
        with self._job_started:
            self._job_started.wait_for(
                lambda: all(number in self._started_at for number in numbers), START_TIMEOUT
            )

    def extra_waits(self, series):
        starts = self._started_at
        return self._control.extra_waits(
            {number: starts[number] for number in self._series[series] if number in starts}
        )

    def never_started(self):
        return sum(map(len, self._series.values())) - len(self._started_at)
