"""Dramatiq on Redis, with its default middleware and without results."""

import signal

import dramatiq
from dramatiq.brokers.redis import RedisBroker

from bench.harness.task_apps import job

PROCESSES = job.PROCESSES
broker = RedisBroker(url=job.URL)
dramatiq.set_broker(broker)
actor = dramatiq.actor(job.handle, broker=broker)


def install() -> None:
    """Do nothing, because Redis has no schema."""


def enqueue(number: int) -> None:
    """Enqueue one job."""
    actor.send(number, job.ARGUMENT)


def fill(jobs: int) -> None:
    """Enqueue a backlog."""
    for number in range(jobs):
        enqueue(number)


def unfinished() -> int:
    """Count the unfinished jobs."""
    return int(broker.client.hlen("dramatiq:default.msgs"))


def work() -> None:
    """Run a worker, as each process of the command `dramatiq` does."""
    broker.emit_after("process_boot")
    # `worker_timeout` limits the pause after an empty poll, in milliseconds.
    worker = dramatiq.Worker(
        broker, worker_threads=job.SLOTS if job.SLEEP else 1, worker_timeout=50
    )
    # This is the setting dramatiq_queue_prefetch. A worker sleeps whenever it reaches the limit.
    worker.queue_prefetch = 128 if job.SLEEP else 1000
    worker.start()
    signal.pause()
