"""Kills and suspends worker processes, terminates sessions and restarts the server under load."""

import os
import random
import signal
import subprocess
import sys
import time
from collections import Counter
from functools import partial
from pathlib import Path

from harness.load import server_ledger, settle_audit
from harness.load.actor_pool import ActorPool, is_drained
from harness.load.actors import QUICK_RETRIES, Producer, create_queue, rows
from pgq_sql import Client

HANDLERS = "harness.load.chaos_handlers"
LISTENER = "chaos-listener"
QUEUES = ("transactional", "plain", "minimal")
WORKER_KINDS = ("minimal", "threads", "tasks")

# Times in seconds.
LEASE = 2.0
SUSPENSION = 1.75 * LEASE
MEAN_FAULT_INTERVAL = 1.2
RECOVERY_TIMEOUT = 90.0

FAULT_WEIGHTS = {
    "worker killed": 4,
    "worker suspended": 4,
    "listeners terminated": 3,
    "all sessions terminated": 3,
    "fast restart": 1,
    "immediate restart": 1,
}


def random_faults(seed, duration):
    """Returns faults for about `duration` seconds, with each kind at least once."""
    rng = random.Random(f"chaos/{seed}")
    extra = max(0, int(duration / MEAN_FAULT_INTERVAL) - len(FAULT_WEIGHTS))
    faults = [*FAULT_WEIGHTS, *rng.choices([*FAULT_WEIGHTS], [*FAULT_WEIGHTS.values()], k=extra)]
    rng.shuffle(faults)
    return faults


class WorkerProcess(subprocess.Popen):
    """A worker that runs the module `handlers`. It is killed at the end of a `with` block."""

    def __init__(self, dsn, kind, name, log_folder, handlers=HANDLERS):
        self.kind = kind
        self.name = name
        self.log = log_folder / f"{name}.log"
        self.suspended_until = None
        arguments = [handlers]
        if kind != "minimal":
            arguments = ["pgq_sql", "worker", f"{handlers}:{kind.upper()}"]
            arguments += ["--dsn", dsn, "--worker", name, "--concurrency", "4"]
            arguments += ["--listener-dsn", f"{dsn}&application_name={LISTENER}"]
            arguments += ["--poll-interval", "1s", "--log-level", "warning"]
        with self.log.open("w") as output:
            super().__init__(
                [sys.executable, "-W", "ignore", "-m", *arguments],
                cwd=Path(__file__).parents[2],
                env=os.environ | {"CHAOS_DSN": dsn, "CHAOS_WORKER": name},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.kill()
        self.wait()

    def describe(self):
        log_tail = self.log.read_text().splitlines()[-15:]
        return "\n  ".join([f"{self.name}, exit code {self.poll()}:", *log_tail])


class Chaos:
    """One run in a freshly installed database on a private server."""

    def __init__(self, private, dsn, seed, log_folder):
        self.private = private
        self.log_folder = log_folder
        self.pool = ActorPool(dsn, seed)
        self.rng = random.Random(f"chaos/{seed}/run")
        self.workers = []
        self.failed_workers = set()
        """Workers that exited unasked or with an error."""
        self.faults = Counter()
        self.terminated_sessions = 0
        self._started = 0

    def run(self, faults):
        """Injects the faults in order and drains the queues. Returns figures and violations."""
        with self.pool.connect() as conn:
            server_ledger.create(conn)
            settle_audit.create(conn)
            for queue in QUEUES:
                create_queue(conn, queue, LEASE, **QUICK_RETRIES)
        try:
            for kind in WORKER_KINDS * 2:
                self._start_worker(kind)
            with Client(self.pool.dsn) as client:
                produce = Producer(partial(enqueue, client), rollback_rate=0.05, interval=0.04)
                with self.pool.running({"producer": (2, produce)}):
                    self._wait_for_progress()
                    self._inject(faults)
                    self._wait_for_progress()
            with self.pool.connect() as conn:
                self.pool.sleep(RECOVERY_TIMEOUT, until=lambda: is_drained(conn))
                self._stop_workers()
                return self._report(server_ledger.totals(conn), settle_audit.totals(conn))
        finally:
            for worker in self.workers:
                worker.close()

    def _start_worker(self, kind):
        self._started += 1
        name = f"{kind}-{self._started}"
        self.workers.append(WorkerProcess(self.pool.dsn, kind, name, self.log_folder))

    def _inject(self, faults):
        # An action returns whether it found a target.
        actions = {
            "worker killed": self._kill_worker,
            "worker suspended": self._suspend_worker,
            "listeners terminated": partial(self._terminate_sessions, LISTENER),
            "all sessions terminated": partial(self._terminate_sessions, "%"),
            "fast restart": partial(self._restart, "fast"),
            "immediate restart": partial(self._restart, "immediate"),
        }
        for fault in faults:
            self.faults[fault] += actions[fault]()
            deadline = time.monotonic() + self.rng.uniform(0.3, 1.7) * MEAN_FAULT_INTERVAL
            while time.monotonic() < deadline:
                self._resume_due_workers()
        while any(worker.suspended_until for worker in self.workers):
            self._resume_due_workers()

    def _pick_worker(self, kind):
        """Returns a worker that is not suspended, preferably one with a lease, or None."""
        active = [w for w in self.workers if w.kind == kind and not w.suspended_until]
        if not active:
            return None
        with self.pool.connect() as conn:

            def busy():
                names = rows(conn, "select distinct worker from pgq_sql.job")
                return [worker for worker in active if (worker.name,) in names]

            self.pool.sleep(2, until=busy)
            return self.rng.choice(busy() or active)

    def _kill_worker(self):
        if worker := self._pick_worker(self.rng.choice(WORKER_KINDS)):
            self._record_exits()
            worker.close()
            self.workers.remove(worker)
            self._start_worker(worker.kind)
        return worker is not None

    def _suspend_worker(self):
        # The minimal worker comes first because it cannot detect that its leases expired.
        kind = WORKER_KINDS[self.faults["worker suspended"] % len(WORKER_KINDS)]
        if worker := self._pick_worker(kind):
            worker.send_signal(signal.SIGSTOP)
            worker.suspended_until = time.monotonic() + SUSPENSION
        return worker is not None

    def _resume_due_workers(self):
        self.pool.sleep(0.05)
        for worker in self.workers:
            if worker.suspended_until and worker.suspended_until < time.monotonic():
                worker.send_signal(signal.SIGCONT)
                worker.suspended_until = None

    def _terminate_sessions(self, name_pattern):
        with self.pool.connect() as conn:
            count = conn.execute(
                "select pg_terminate_backend(pid) from pg_stat_activity"
                " where datname = current_database() and backend_type = 'client backend'"
                " and pid <> pg_backend_pid() and application_name like %s",
                [name_pattern],
            ).rowcount
        self.terminated_sessions += count
        return count > 0

    def _restart(self, mode):
        self.private.restart(mode)
        return True

    def _record_exits(self):
        self.failed_workers.update(w for w in self.workers if w.poll() is not None)

    def _wait_for_progress(self):
        """Waits until every worker process that is alive has recorded a new effect."""
        with self.pool.connect() as conn:
            ((since,),) = rows(conn, "select clock_timestamp()")

            def stalled():
                pids = rows(conn, "select distinct pid from ledger.effect where at > %s", since)
                return [w for w in self.workers if w.poll() is None and (w.pid,) not in pids]

            self.pool.sleep(RECOVERY_TIMEOUT, until=lambda: not stalled())
            assert not stalled(), "\n".join(f"stalled: {w.describe()}" for w in stalled())

    def _stop_workers(self):
        self._record_exits()
        for worker in self.workers:
            worker.terminate()
        self.failed_workers.update(w for w in self.workers if w.wait(RECOVERY_TIMEOUT) != 0)

    def _report(self, totals, settlements):
        figures = {
            **{f"fault: {name}": count for name, count in sorted(self.faults.items())},
            "sessions terminated": self.terminated_sessions,
            "jobs": totals.jobs,
            "job effects": totals.effects,
            "settlements of lost leases rejected": settlements.stale_rejected,
        }
        violations = {
            "jobs lost": totals.lost,
            "jobs left unfinished": totals.unfinished,
            "transactional effects duplicated": totals.duplicated,
            "effects of rolled-back jobs": totals.unrecorded,
            "settlements of lost leases accepted": settlements.stale_accepted,
            "settlements of valid leases rejected": settlements.valid_rejected,
            "workers that failed": len(self.failed_workers),
        }
        return figures, violations


def enqueue(client, conn, rng):
    """Enqueues a few jobs and records them in the server ledger."""
    (queue,) = rng.choices(QUEUES, (4, 4, 1))
    actions = [*["ack"] * 40, "fail", "retry", "snooze", "dead_letter"]
    durations = [0.1, 0.2] if queue == "minimal" else [0, 0.02, 0.1, 0.3]
    payloads = [
        {"action": rng.choice(actions), "seconds": rng.choice(durations)}
        for _ in range(rng.randint(1, 4))
    ]
    ids = [job.job_id for job in client.enqueue_many(queue, payloads, conn=conn)]
    conn.execute("insert into ledger.enqueued select unnest(%s::bigint[])", [ids])
    return dict.fromkeys(ids)
