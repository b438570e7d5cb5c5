"""Celery on Redis, without results, events or messages between workers."""

import os
import warnings

from celery import Celery
from redis import Redis

from bench.harness.task_apps import job

PROCESSES = job.PROCESSES
app = Celery("bench", broker=job.URL)
app.conf.update(
    task_acks_late=True,
    task_ignore_result=True,
    task_time_limit=job.TIMEOUT.total_seconds() if job.TIMEOUT else None,
    worker_prefetch_multiplier=128,  # Celery's guide to optimizing advises this for short tasks.
    worker_disable_rate_limits=True,
    worker_enable_remote_control=False,
)
task = app.task(name="handle")(job.handle)
redis = Redis.from_url(job.URL)


def install() -> None:
    """Do nothing, because Redis has no schema."""


def enqueue(number: int) -> None:
    """Enqueue one job."""
    task.delay(number, job.ARGUMENT)


def fill(jobs: int) -> None:
    """Enqueue a backlog."""
    with app.producer_or_acquire() as producer:
        for number in range(jobs):
            task.apply_async((number, job.ARGUMENT), producer=producer)


def unfinished() -> int:
    """Count the unfinished jobs."""
    return sum(redis.pipeline().llen("celery").hlen("unacked").execute())


def work() -> None:
    """Run a worker."""
    warnings.filterwarnings("ignore", "You're running the worker with superuser privileges")
    pool = ["--pool=threads", f"--concurrency={job.SLOTS}"] if job.SLEEP else ["--pool=solo"]
    alone = ["--without-gossip", "--without-mingle", "--without-heartbeat"]
    app.worker_main(["--quiet", "worker", f"--hostname={os.getpid()}@bench", *pool, *alone])
