"""Runs jobs with steps and a signal on worker processes, while workers and the server crash."""

import random
import time
from collections import Counter
from itertools import cycle
from pathlib import Path

from harness.load import attempts, signal_ledger
from harness.load.actor_pool import ActorPool
from harness.load.chaos import RECOVERY_TIMEOUT, ChaosWorker
from harness.load.crashes import crash
from harness.load.worker_process import shut_down
from support.postgres.private_server import Node
from support.postgres.servers import Connection

HANDLERS = "harness.load.signal_handlers"
LEASE = 3.0
BACKLOG = 150
"""The number of live jobs below which the producer enqueues."""
JOBS_PER_FAULT = 250
FAULTS = (
    *["worker killed"] * 4,
    "postmaster killed",
    *["worker killed"] * 4,
    "immediate shutdown",
)
COUNTS = "select (select count(*) from ledger.job), (select count(*) from pgq_sql.job)"


class Signals:
    """One run in a freshly installed database on a server that may crash."""

    def __init__(self, node: Node, dsn: str, seed: int, jobs: int, log_folder: Path) -> None:
        self.node = node
        self.jobs = jobs
        self.log_folder = log_folder
        self.pool = ActorPool(dsn, seed)
        self.rng = random.Random(f"signals/{seed}")
        self.workers: list[ChaosWorker] = []
        self.failed_workers: list[ChaosWorker] = []
        """Workers that exited unasked or with an error."""
        self.faults: Counter[str] = Counter()

    def run(self) -> None:
        """Runs until all jobs have ended, or none has ended for RECOVERY_TIMEOUT."""
        with self.pool.connect() as conn:
            signal_ledger.prepare(conn, LEASE)
        try:
            for kind in ("threads", "tasks", "children"):
                self._start_worker(kind, f"{kind}-0")
            with self.pool.running({"producer": (1, self._produce), "sender": (2, send)}):
                targets = range(JOBS_PER_FAULT, self.jobs, JOBS_PER_FAULT)
                for target, fault in zip(targets, cycle(FAULTS)):
                    if not self._wait_until_ended(target):
                        break
                    self._inject(fault)
                else:
                    self._wait_until_ended(self.jobs)
            self._shut_down()
        finally:
            for worker in self.workers:
                worker.close()

    def _start_worker(self, kind: str, name: str) -> None:
        self.workers.append(ChaosWorker(self.pool.dsn, kind, name, self.log_folder, HANDLERS))

    def _shut_down(self) -> None:
        # The last replacement may not have installed its signal handlers yet.
        began = {one.worker for one in attempts.read(self.log_folder)}
        self.failed_workers += shut_down(
            [w for w in self.workers if w.name in began or w.poll() is not None]
        )

    def _produce(self, conn: Connection, rng: random.Random) -> None:
        ((enqueued, live),) = conn.execute(COUNTS)
        if live < BACKLOG:
            count = min(50, self.jobs - enqueued)
            signal_ledger.enqueue(conn, rng.choices([*signal_ledger.TIMINGS], k=count))
        time.sleep(0.1)

    def _wait_until_ended(self, target: int) -> bool:
        """Returns whether `target` jobs ended before progress stopped."""
        with self.pool.connect() as conn:

            def ended() -> int:
                ((enqueued, live),) = conn.execute(COUNTS)
                return int(enqueued - live)

            while (before := ended()) < target:
                self.pool.sleep(RECOVERY_TIMEOUT, until=lambda: ended() != before)
                if ended() == before:
                    return False
        return True

    def _inject(self, fault: str) -> None:
        self.faults[fault] += 1
        if fault == "worker killed":
            worker = self.workers.pop(self.rng.randrange(len(self.workers)))
            if worker.poll() is not None:
                self.failed_workers.append(worker)
            worker.close()
            self._start_worker(worker.kind, f"{worker.kind}-{self.faults[fault]}")
        else:
            crash(self.node, fault, None)
            self.node.start()


def send(conn: Connection, rng: random.Random) -> None:
    if not signal_ledger.send_signal(conn, rng):
        time.sleep(0.02)
