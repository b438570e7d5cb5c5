"""The database, the worker and the healthy queue of one incident, with their measurements."""

import statistics
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

import psycopg
from psycopg.types.json import Jsonb

from bench.scenarios.payloads import document
from harness.backlog import app, rewrites
from harness.backlog.app import AFFECTED, HEALTHY
from harness.load.worker_process import WorkerProcess, guide_command, shut_down
from support.postgres.servers import ROOT, wait_until

MAX_MEDIAN_DELAY = 0.25
MAX_DELAY = 2
MAX_REWRITTEN = 10_000

MEDIAN_DELAY = "median delay of healthy jobs in seconds"
LONGEST_DELAY = "longest delay of healthy jobs in seconds"
HEALTHY_JOBS = "healthy jobs"
REWRITTEN = "most jobs that one call rewrote"

FOLLOW_UPS = "follow-ups"
PAYLOAD_BYTES = 500
PAYLOAD = f'{{"document": {document(PAYLOAD_BYTES)}}}'
BATCH = 10_000
BURST = 50
TRAFFIC_PAUSE = 0.1
START_TIMEOUT = 120
LAST_JOBS_SECONDS = 10
"""How long the worker has for the remaining healthy jobs after an incident."""

CREATE_QUEUE = """select pgq_sql.create_queue(%s, keep_done => '7 days', keep_dead => '30 days',
  options => '{"retry_for": "1 day", "max_crashes": 6}')"""
ENQUEUE = "select job_id from pgq_sql.enqueue(%s, %s, headers => %s)"
PROCESS_IDS = """
select array_agg(split_part(worker, ':', 2)::integer)
from pgq_sql.done_jobs where job_id = any (%s)"""
ENQUEUE_MANY = """
select min(job_id), max(job_id)
from pgq_sql.enqueue_many(
  %(queue)s, array_fill(%(payload)s::jsonb, array[%(n)s::integer]),
  headers => array_fill(%(headers)s::jsonb, array[%(n)s::integer]),
  group_keys => (
    select array_agg((%(groups)s::text[])[1 + i %% cardinality(%(groups)s::text[])] order by i)
    from generate_series(%(offset)s::integer, %(offset)s::integer + %(n)s::integer - 1) i
    where %(groups)s::text[] is not null),
  expires_in => %(expires_in)s, depends_on => %(depends_on)s, options => %(options)s)"""


class Stage:
    """Builds and observes an incident as a superuser. The worker connects as the owner.

    An incident adds its own results to `figures`, and calls `require` for its own checks.
    """

    def __init__(self, conn, dsn, worker_dsn, folder):
        self.conn, self.dsn, self.worker_dsn, self.folder = conn, dsn, worker_dsn, folder
        self.figures, self.violations, self.details = {}, {}, []
        self.workers, self._stopped_at = [], None
        self.starts_file = folder / app.STARTS_FILE
        self.starts_file.touch()
        for queue in (AFFECTED, HEALTHY, FOLLOW_UPS):
            conn.execute(CREATE_QUEUE, [queue])
        with psycopg.connect(worker_dsn, autocommit=True) as owner:
            rewrites.install(conn, owner.info.user)

    def value(self, query, *values):
        return self.conn.execute(query, values).fetchone()[0]

    def require(self, is_met, violation):
        self.violations[violation] = self.violations.get(violation, 0) + (not is_met)

    def enqueue(self, task, queue=AFFECTED):
        return self.value(ENQUEUE, queue, PAYLOAD, Jsonb({"task": task}))

    def fill(self, task, jobs, *, groups=None, expires_in=None, depends_on=None, options=None):
        """Enqueues jobs in the affected queue, in each group in turn. Returns the range of ids."""
        values = {
            "queue": AFFECTED,
            "payload": PAYLOAD,
            "headers": Jsonb({"task": task}),
            "groups": groups,
            "expires_in": expires_in,
            "depends_on": depends_on,
            "options": Jsonb(options or {}),
        }
        ids = []
        for offset in range(0, jobs, BATCH):
            batch = {"offset": offset, "n": min(BATCH, jobs - offset)}
            ids += self.conn.execute(ENQUEUE_MANY, values | batch).fetchone()
        return range(min(ids), max(ids) + 1)

    def starts(self):
        """Returns the times at which the handlers of each job have started."""
        times = defaultdict(list)
        # The last line is empty or still incomplete.
        for line in self.starts_file.read_text().split("\n")[:-1]:
            job_id, started = line.split()
            times[int(job_id)].append(float(started))
        return dict(times)

    def count_started(self, ids):
        return sum(job_id in ids for job_id in self.starts())

    def has_jobs(self, ids):
        """Returns whether a job in this range of ids is still live."""
        query = "select exists (select from pgq_sql.job where id between %s and %s)"
        return self.value(query, ids[0], ids[-1])

    def observe(self, seconds, until=lambda: False):
        """Waits for at most `seconds`, and returns how long it has waited."""
        began = time.monotonic()
        while time.monotonic() - began < seconds and not until():
            time.sleep(0.25)
        return time.monotonic() - began

    @contextmanager
    def traffic(self, task, queue):
        """Enqueues ten jobs a second. Yields a growing dict of their ids and times of enqueue."""
        enqueued, stop = {}, threading.Event()

        def produce():
            with psycopg.connect(self.dsn, autocommit=True) as conn:
                while not stop.wait(TRAFFIC_PAUSE):
                    began = time.time()
                    values = [queue, PAYLOAD, Jsonb({"task": task})]
                    (job_id,) = conn.execute(ENQUEUE, values).fetchone()
                    enqueued[job_id] = began

        with ThreadPoolExecutor(1) as pool:
            producer = pool.submit(produce)
            try:
                yield enqueued
            finally:
                stop.set()
            producer.result()

    @contextmanager
    def working(self, package=ROOT / "python"):
        """Runs a worker with this import path, and the healthy traffic. Yields as `traffic` does.

        The affected queue is paused until the worker has run a job, so that no delay includes its
        start.
        """
        self.conn.execute("vacuum analyze")
        self.conn.execute("select pgq_sql.pause_queue(%s)", [AFFECTED])
        with ExitStack() as self._worker_stack:
            self.workers = []
            self.add_worker(package)
            self.await_job_of_each_worker()
            with self.traffic("healthy", HEALTHY) as enqueued:
                self.conn.execute("select pgq_sql.resume_queue(%s)", [AFFECTED])
                yield enqueued
            self.observe(
                LAST_JOBS_SECONDS, until=lambda: self.count_done(enqueued) == len(enqueued)
            )
            self._stopped_at = time.time()
            failed = shut_down(self.workers)
            self.require(not failed, "a worker failed")
            self.details += [worker.describe() for worker in failed]

    def add_worker(self, package):
        """Starts a worker with this import path, which runs until `working` ends."""
        command = guide_command(f"{app.__name__}:tasks")
        worker = WorkerProcess(
            command, self.worker_dsn, "worker", self.folder, PYTHONPATH=str(package)
        )
        self.workers.append(self._worker_stack.enter_context(worker))

    def await_job_of_each_worker(self):
        """Enqueues bursts of healthy jobs, because the same worker may take every single one."""
        waiting = {worker.pid for worker in self.workers}
        deadline = time.monotonic() + START_TIMEOUT
        while waiting:
            assert time.monotonic() < deadline, "a worker runs no job"
            burst = [self.enqueue("healthy", HEALTHY) for _ in range(BURST)]
            wait_until(lambda ids=burst: self.count_done(ids) == BURST, START_TIMEOUT)
            waiting -= set(self.value(PROCESS_IDS, burst))

    def delays(self, enqueued):
        """Returns the seconds from the enqueue to the start of each job of `traffic`."""
        starts = self.starts()
        # A job that never started has waited at least until the workers' shutdown.
        return [
            starts.get(job_id, [self._stopped_at])[0] - began for job_id, began in enqueued.items()
        ]

    @contextmanager
    def incident(self):
        """Runs the worker beside the backlog, and then applies the checks of every incident."""
        with self.working() as enqueued:
            yield
        starts, delays = self.starts(), self.delays(enqueued)
        median, longest, rewritten = (
            statistics.median(delays),
            max(delays),
            rewrites.most(self.conn),
        )
        ran_once = sum(len(starts.get(job_id, ())) == 1 for job_id in enqueued)
        self.figures |= {
            HEALTHY_JOBS: len(enqueued),
            "healthy jobs that ran once": ran_once,
            MEDIAN_DELAY: round(median, 3),
            LONGEST_DELAY: round(longest, 3),
            REWRITTEN: rewritten,
        }
        self.require(
            ran_once == self.count_done(enqueued) == len(enqueued),
            "a healthy job did not run exactly once and succeed",
        )
        self.require(median < MAX_MEDIAN_DELAY, "the median delay reached its limit")
        self.require(longest < MAX_DELAY, "the longest delay reached its limit")
        self.require(rewritten <= MAX_REWRITTEN, "a call rewrote too many jobs")

    def count_done(self, ids):
        query = "select count(*) from pgq_sql.done_jobs where job_id = any (%s)"
        return self.value(query, list(ids))
