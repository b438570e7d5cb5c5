"""The patterns of traffic that `pickup` runs.

A pattern takes a `Pickup`, creates its queues, starts its workers and returns its producers as
actors. A job's start shortens its worker's next pauses, which would hide a long wait of the next
job. So most patterns measure one job at a time in a queue, and get their samples from several.
"""

import threading
import time
from datetime import timedelta
from enum import StrEnum
from functools import partial
from itertools import islice

from harness.load import soak, soak_app
from pgq_sql import DeadLetter

BACKLOG_JOBS = 40
BACKLOG_JOB_SECONDS = 0.2
JOBS_PER_CREATION = 6


class Series(StrEnum):
    """The jobs whose extra waits are summarized together."""

    AFTER_BACKLOG = "commit after a backlog"
    BUSY_GROUP = "busy group"
    DELAYED_JOBS = "delayed jobs"
    EIGHT_WORKERS = "eight workers"
    NEW_QUEUE = "queue created again"
    FIRST_IN_NEW_QUEUE = "queue created again, first job"
    SOAK = "soak's jobs"
    LATE_IN_SOAK = "soak's jobs, late commit"


def on_queues(count):
    """Makes a pattern from a function that prepares one queue and returns that queue's actor."""
    return lambda prepare: lambda run: [prepare(run, f"q{n}") for n in range(count)]


@on_queues(12)
def commit_after_backlog(run, queue):
    finished = threading.Semaphore(0)

    def handle(job):
        if "number" not in job.payload:
            time.sleep(BACKLOG_JOB_SECONDS)
            finished.release()

    def wait_for_backlog(jobs):
        for _ in range(jobs):
            assert finished.acquire(timeout=60), f"the worker of {queue} has stopped working"

    def produce(conn, rng):
        def outlast_backlog():
            wait_for_backlog(BACKLOG_JOBS - early)
            time.sleep(rng.uniform(2, 8))

        # The head passes an open producer after two seconds, so the rest of the backlog is
        # sometimes shorter than that and sometimes longer.
        early = rng.randrange(BACKLOG_JOBS // 5, BACKLOG_JOBS * 3 // 5)
        run.client.enqueue_many(queue, [{}] * BACKLOG_JOBS, conn=conn)
        wait_for_backlog(early)
        run.wait_for_start(
            run.enqueue(conn, queue, Series.AFTER_BACKLOG, before_commit=outlast_backlog)
        )

    run.client.create_queue(queue)
    run.start_worker(queue, handle, concurrency=2)
    return produce


def enqueue_unclaimable(run, queue, conn, rng, **options):
    """Enqueues about ten jobs a second, for long enough that a worker could begin to defer."""
    job_ids = []
    for _ in range(rng.randint(10, 18)):
        job_ids.append(run.client.enqueue(queue, conn=conn, **options).job_id)
        time.sleep(rng.uniform(0.05, 0.15))
    return job_ids


@on_queues(3)
def busy_group(run, queue):
    def handle(job):
        if job.group_key:
            run.stopping.wait()

    def produce(conn, rng):
        enqueue_unclaimable(run, queue, conn, rng, group_key="busy")
        run.wait_for_start(run.enqueue(conn, queue, Series.BUSY_GROUP))

    run.client.create_queue(queue)
    run.start_worker(queue, handle)
    return produce


@on_queues(2)
def delayed_jobs(run, queue):
    def produce(conn, rng):
        # A producer notifies only for a job that is due within a minute.
        job_ids = enqueue_unclaimable(run, queue, conn, rng, delay=timedelta(seconds=45))
        run.wait_for_start(run.enqueue(conn, queue, Series.DELAYED_JOBS))
        # If these jobs became due, their claims would also take the measured jobs.
        for job_id in job_ids:
            run.client.cancel(job_id, conn=conn)

    run.client.create_queue(queue)
    run.start_worker(queue)
    return produce


@on_queues(1)
def eight_workers(run, queue):
    def produce(conn, rng):
        time.sleep(rng.expovariate(5))
        run.enqueue(conn, queue, Series.EIGHT_WORKERS)

    run.client.create_queue(queue)
    for _ in range(8):
        run.start_worker(queue)
    return produce


@on_queues(3)
def queue_created_again(run, queue):
    def produce(conn, rng):
        run.client.drop_queue(queue, force=True, conn=conn)
        # Without a pause, the worker never finds the queue missing.
        time.sleep(rng.choice([0, 2]))
        run.client.create_queue(queue, conn=conn)
        run.wait_for_start(run.enqueue(conn, queue, Series.FIRST_IN_NEW_QUEUE))
        for _ in range(JOBS_PER_CREATION):
            time.sleep(rng.uniform(0.3, 2))
            run.wait_for_start(run.enqueue(conn, queue, Series.NEW_QUEUE))

    run.client.create_queue(queue)
    run.start_worker(queue)
    return produce


def soak_jobs(run):
    def handle(job):
        try:
            soak_app.behave(job.payload["behaviour"], is_first=job.attempt == 1)
        except soak_app.Rejected as error:
            raise DeadLetter(str(error)) from error

    def payloads(rng, count):
        behaviours = islice(soak.shuffled_behaviours(rng), count)
        return [{"behaviour": behaviour} for behaviour in behaviours]

    def produce(conn, rng):
        run.enqueue(conn, soak_app.QUEUE, Series.SOAK, payloads(rng, soak.JOBS_PER_SECOND))
        time.sleep(1)

    def produce_late(conn, rng):
        # On the real clock, the head passes only a transaction that is open for two seconds.
        stay_open = partial(time.sleep, rng.uniform(2.5, 5))
        run.enqueue(conn, soak_app.QUEUE, Series.LATE_IN_SOAK, payloads(rng, 2), stay_open)

    # Failing jobs must die during the run.
    lease = soak.LEASE / soak.CLOCK_SPEED
    run.client.create_queue(soak_app.QUEUE, max_attempts=5, visibility_timeout=lease)
    for _ in soak.PERMANENT_WORKERS:
        run.start_worker(soak_app.QUEUE, handle)
    return [produce, produce_late, produce_late, produce_late]


PATTERNS = (
    commit_after_backlog,
    busy_group,
    delayed_jobs,
    eight_workers,
    queue_created_again,
    soak_jobs,
)
