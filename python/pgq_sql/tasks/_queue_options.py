"""Reads the consumers in a mapping of queues that is passed to `Tasks.worker`."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from ..worker import AsyncWorker, BatchConsumer, Consumer, Worker
from ..worker._internal import log, set_queue_shares
from ..worker._job._consumers import AnyConsumer
from ._task import AnyTask


def apply_consumers(
    worker: Worker | AsyncWorker, queues: Iterable[str] | None, tasks: Collection[AnyTask]
) -> None:
    """Give each queue the `limit` and `weight` of its consumer, and log the other options."""
    if not isinstance(queues, Mapping):
        return
    for queue, consumer in queues.items():
        # Any other value is valid, because a mapping is also an iterable of queue names.
        if isinstance(consumer, Consumer | BatchConsumer):
            set_queue_shares(worker, queue, consumer.limit, consumer.weight)
            for message in _unused(consumer, tasks):
                log.warning("queue %s: %s", queue, message)


def _unused(consumer: AnyConsumer, tasks: Collection[AnyTask]) -> Iterator[str]:
    if not _is_task(consumer.handler, tasks):
        yield (
            "the consumer's handler is not called, because it is not one of the worker's tasks;"
            " each job runs the task that it names"
        )
    if isinstance(consumer, BatchConsumer):
        yield "size and by_group have no effect, because a task receives one job per call"
    for name in ("timeout", "dead_letter_on"):
        if getattr(consumer, name):
            yield f"the consumer's {name} has no effect on tasks; pass it to @tasks.task()"


def _is_task(handler: object, tasks: Collection[AnyTask]) -> bool:
    """Return whether the handler is one of the tasks, or the function of one."""
    # Typed tasks and those of the Celery adapter have `name`. Django's tasks have `module_path`.
    name = getattr(handler, "module_path", None) or getattr(handler, "name", None)
    return any(task.name == name or task._consumer.handler is handler for task in tasks)
