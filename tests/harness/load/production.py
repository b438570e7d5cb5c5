"""Runs the production guide's worker, with a workload of its own, through any scenario's faults.

    with ProductionWorkers(dsn, seed) as production:
        ...  # any faults
        with production.holding_jobs():
            node.stop("fast")
            outlast_lease()
            node.start()
        report = production.finish()

The command runs three times: with threads, with coroutines, and with `--processes`.
"""

import signal
import tempfile
import time
from collections import Counter
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path

from harness.load import attempts, server_ledger
from harness.load.actor_pool import ActorPool, is_drained
from harness.load.actors import QUICK_RETRIES, create_queue
from harness.load.worker_process import WorkerProcess, guide_command, shut_down
from pgq_sql import Client
from support.postgres.sql import scalar

APP = "harness.load.production_app"
WORKERS = {"children": "blocking", "threads": "blocking", "coroutines": "coroutines"}
"""The name of each worker and of its queue, and its `Tasks` in APP."""
BACKLOG = 4
"""The number of jobs in a queue below which the producer enqueues."""

# Times in seconds.
LEASE = 2
LONG_LEASE = 60
RECOVERY_TIMEOUT = 180


def outlast_lease():
    """Waits until a lease has expired, and its worker has then tried in vain to settle the job."""
    time.sleep(2 * LEASE)


@dataclass(frozen=True)
class Report:
    figures: dict[str, int]
    violations: dict[str, int]
    details: list[str]


class ProductionWorkers(ExitStack):
    """Three workers and their producer, in a freshly installed database that nothing else uses.

    The workers connect to `through`, such as a proxy, and take the further `options`.
    """

    def __init__(self, dsn, seed, *, through=None, options=(), hang_rate=0.02):
        super().__init__()
        self.workers = []
        self._pool = ActorPool(dsn, seed)
        self._worker_dsn = through or dsn
        self._options = options
        self._hang_rate = hang_rate
        self._outages = 0
        self._expiring_jobs = set()
        self._surviving_jobs = set()

    def __enter__(self):
        with ExitStack() as stack:
            enter = stack.enter_context
            self.folder = Path(enter(tempfile.TemporaryDirectory(prefix="pgq-lab-")))
            self._client = enter(Client(self._pool.dsn))
            with self._pool.connect() as conn:
                server_ledger.create(conn)
                for name in WORKERS:
                    create_queue(conn, name, LEASE, **QUICK_RETRIES)
                    self.workers.append(enter(self._start_worker(name)))
            self._producer = enter(ExitStack())
            self._producer.enter_context(self._pool.running({"producer": (1, self._produce)}))
            self._wait_until(
                lambda: {one.worker for one in attempts.read(self.folder)} == WORKERS.keys(),
                "a job on each worker",
            )
            self.push(stack.pop_all())
        return self

    @contextmanager
    def holding_jobs(self):
        """Keeps two jobs running on each worker while the block causes an outage and ends it.

        The outage must outlast LEASE, which one job has. The other has LONG_LEASE.
        """
        self._outages += 1
        finished = self.folder / f"outage-{self._outages}-finished"
        surviving = self._start_held_jobs(LONG_LEASE, finished)
        expiring = self._start_held_jobs(LEASE, finished)
        began = time.monotonic()
        yield
        # After a longer outage, the worker may have too little time to reconnect and renew.
        if time.monotonic() - began < LONG_LEASE / 2:
            self._surviving_jobs |= surviving
        self._expiring_jobs |= expiring
        self._wait_until(lambda: expiring <= self._started(times=2), "the retries after an outage")
        finished.touch()
        with self._pool.connect() as conn:
            query = "select count(*) = 0 from pgq_sql.job where id = any (%s)"
            self._wait_until(lambda: scalar(conn, query, [*surviving, *expiring]), "the acks")

    def outage(self, begin, end):
        """Calls `begin`, and `end` after more than LEASE, while the workers hold jobs."""
        with self.holding_jobs():
            begin()
            outlast_lease()
            end()

    def suspend(self):
        """Suspends the workers, but not their children."""
        for worker in self.workers:
            worker.send_signal(signal.SIGSTOP)

    def resume(self):
        for worker in self.workers:
            worker.send_signal(signal.SIGCONT)

    def finish(self, *, loses_commits=False):
        """Drains the queues, shuts the workers down, and returns a `Report`."""
        self._producer.close()
        with self._pool.connect() as conn:
            self._pool.sleep(RECOVERY_TIMEOUT, until=lambda: is_drained(conn))
            failed = shut_down(self.workers)
            totals = server_ledger.totals(conn)
        audit = attempts.LogAudit(self.folder, self.workers, loses_commits=loses_commits)
        unnamed = audit.unnamed()
        # A timeout stops handlers too, so only the held jobs show that an outage did.
        stopping = {one.worker for one in audit.stopped if one.job_id in self._expiring_jobs}
        figures = {
            "jobs": totals.jobs,
            "outages longer than a lease": self._outages,
            "jobs whose lease outlasted an outage": len(self._surviving_jobs),
            "handlers stopped": len(audit.stopped),
            "other attempts repeated": len(audit.repeated),
        }
        violations = {
            "jobs lost, dead or unfinished": totals.lost + totals.dead + totals.unfinished,
            "effects duplicated": totals.duplicated,
            "jobs repeated within their lease": len(self._surviving_jobs & self._started(times=2)),
            attempts.UNNAMED: len(unnamed),
            "workers that failed": len(failed),
            # A thread cannot be stopped.
            "workers that no outage made stop a handler": len({*WORKERS} - {"threads"} - stopping),
        }
        return Report(figures, violations, unnamed + [worker.describe() for worker in failed])

    def _start_worker(self, name):
        command = guide_command(f"{APP}:{WORKERS[name]}", processes=name == "children")
        return WorkerProcess([*command, *self._options], self._worker_dsn, name, self.folder)

    def _produce(self, conn, rng):
        backlogs = Counter(queue for (queue,) in conn.execute("select queue from pgq_sql.jobs"))
        for queue in WORKERS:
            if backlogs[queue] < BACKLOG:
                seconds, hangs_once = rng.uniform(0, 0.5), rng.random() < self._hang_rate
                arguments = {"seconds": seconds, "hangs_once": hangs_once}
                with conn.transaction():
                    job_id = self._enqueue(conn, queue, "work", arguments)
                    conn.execute("insert into ledger.enqueued values (%s)", [job_id])
        time.sleep(0.25)

    def _start_held_jobs(self, lease, until_file):
        arguments, lease = {"until_file": str(until_file)}, timedelta(seconds=lease)
        with self._pool.connect() as conn:
            jobs = {self._enqueue(conn, queue, "hold", arguments, lease) for queue in WORKERS}
        self._wait_until(lambda: jobs <= self._started(times=1), "the start of the held jobs")
        return jobs

    def _enqueue(self, conn, queue, task, arguments, lease=None):
        return self._client.enqueue(
            queue, arguments, headers={"task": task}, visibility_timeout=lease, conn=conn
        ).job_id

    def _started(self, times):
        """Returns the ids of the jobs that have started at least that often."""
        starts = Counter(one.job_id for one in attempts.read(self.folder))
        return {job_id for job_id, count in starts.items() if count >= times}

    def _wait_until(self, condition, message):
        def has_exit():
            return any(worker.poll() is not None for worker in self.workers)

        self._pool.sleep(RECOVERY_TIMEOUT, until=lambda: condition() or has_exit())
        logs = (worker.describe() for worker in self.workers)
        assert condition(), "\n".join([f"waited in vain for {message}", *logs])
