"""Kills and suspends worker processes, terminates sessions and restarts the server under load."""

import random
import signal
import time
from collections import Counter
from functools import partial

from harness.load import attempts, server_ledger, settle_audit
from harness.load.actor_pool import ActorPool, is_drained
from harness.load.actors import QUICK_RETRIES, Producer, create_queue, rows
from harness.load.worker_process import WorkerProcess, guide_command, shut_down
from pgq_sql import Client

HANDLERS = "harness.load.chaos_handlers"
LISTENER = "chaos-listener"
QUEUES = ("transactional", "plain", "minimal")
WORKER_KINDS = ("minimal", "threads", "tasks", "children")

# Times in seconds.
LEASE = 2.0
SUSPENSION = 1.75 * LEASE
MEAN_FAULT_INTERVAL = 1.2
RECOVERY_TIMEOUT = 180.0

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


class ChaosWorker(WorkerProcess):
    """A worker of one of the WORKER_KINDS that runs the module `handlers`."""

    def __init__(self, dsn, kind, name, log_folder, handlers=HANDLERS):
        self.kind = kind
        self.suspended_until = None
        target = f"{handlers}:{kind.upper()}"
        labels = ["--worker", name, "--listener-dsn", f"{dsn}&application_name={LISTENER}"]
        if kind == "minimal":
            command = [handlers]
        elif kind == "children":
            command = [*guide_command(target, processes=True), *labels]
        else:
            command = ["pgq_sql", "worker", target, *labels, "--concurrency", "4"]
            command += ["--poll-interval", "1s", "--log-level", "warning"]
        super().__init__(command, dsn, name, log_folder)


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
        self.unnamed_attempts = []
        self.faults = Counter()
        self.terminated_sessions = 0
        self._rolled_back = 0
        self._started = 0
        self._spared = []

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
            # Only the log of a worker that is never killed has to be complete.
            self._spared = [w for w in self.workers[: len(WORKER_KINDS)] if w.kind != "minimal"]
            with Client(self.pool.dsn) as client:
                produce = Producer(partial(enqueue, client), rollback_rate=0.05, interval=0.04)
                with self.pool.running({"producer": (2, produce)}):
                    self._wait_for_progress()
                    self._inject(faults)
                    self._wait_for_progress()
            self._rolled_back = len(produce.ledger.rolled_back)
            with self.pool.connect() as conn:
                self.pool.sleep(RECOVERY_TIMEOUT, until=lambda: is_drained(conn))
                self.failed_workers.update(shut_down(self.workers))
                return self._report(server_ledger.totals(conn), settle_audit.totals(conn))
        finally:
            for worker in self.workers:
                worker.close()

    def _start_worker(self, kind):
        self._started += 1
        name = f"{kind}-{self._started}"
        self.workers.append(ChaosWorker(self.pool.dsn, kind, name, self.log_folder))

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

    def _pick_worker(self, kind, spared=()):
        """Returns a worker that is not suspended, preferably one with a lease, or None."""
        active = [w for w in self.workers if w.kind == kind and not w.suspended_until]
        active = [worker for worker in active if worker not in spared]
        if not active:
            return None
        with self.pool.connect() as conn:

            def busy():
                names = rows(conn, "select distinct worker from pgq_sql.job")
                return [worker for worker in active if (worker.name,) in names]

            self.pool.sleep(2, until=busy)
            return self.rng.choice(busy() or active)

    def _kill_worker(self):
        if worker := self._pick_worker(self.rng.choice(WORKER_KINDS), self._spared):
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
                names = rows(conn, "select distinct worker from ledger.effect where at > %s", since)
                return [w for w in self.workers if w.poll() is None and (w.name,) not in names]

            self.pool.sleep(RECOVERY_TIMEOUT, until=lambda: not stalled())
            assert not stalled(), "\n".join(f"stalled: {w.describe()}" for w in stalled())

    def _report(self, totals, settlements):
        audit = attempts.LogAudit(self.log_folder, self._spared)
        self.unnamed_attempts = audit.unnamed()
        figures = {
            **{f"fault: {name}": count for name, count in sorted(self.faults.items())},
            "sessions terminated": self.terminated_sessions,
            "jobs": totals.jobs,
            "jobs rolled back": self._rolled_back,
            "job effects": totals.effects,
            "settlements of lost leases rejected": settlements.stale_rejected,
            "attempts compared with the log": len(audit.stopped + audit.repeated),
        }
        violations = {
            "jobs lost": totals.lost,
            "jobs left unfinished": totals.unfinished,
            "transactional effects duplicated": totals.duplicated,
            "effects of rolled-back jobs": totals.unrecorded,
            "settlements of lost leases accepted": settlements.stale_accepted,
            "settlements of valid leases rejected": settlements.valid_rejected,
            attempts.UNNAMED: len(self.unnamed_attempts),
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
    jobs = client.enqueue_many(
        queue, payloads, headers=[{"task": queue}] * len(payloads), conn=conn
    )
    ids = [job.job_id for job in jobs]
    conn.execute("insert into ledger.enqueued select unnest(%s::bigint[])", [ids])
    return dict.fromkeys(ids)
