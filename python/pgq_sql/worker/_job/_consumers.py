"""A handler with its per-queue options. Producers import this module to define tasks."""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import nullcontext
from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from fnmatch import fnmatchcase
from functools import partial
from typing import Any, ClassVar, Generic, Literal, TypeAlias, TypeVar

from ..._text._flags import require_booleans
from ..._text._numbers import require_at_least, require_number
from ...errors import InvalidArgument
from ...models import Job

MAX_WEIGHT = 1_000_000

Transactional: TypeAlias = Literal["none", "some", "all"]
"""Which of a queue's tasks are transactional. A queue with some is called mixed."""

H = TypeVar("H", covariant=True)


@dataclass(frozen=True, slots=True, kw_only=True)
class ConsumerOptions:
    """The options that `Consumer` and `BatchConsumer` share."""

    weight: float = 1
    """The queue's relative share of the worker while several queues have ready jobs."""
    limit: int | None = None
    """The maximum number of concurrent calls for each queue, in this worker and its children."""
    timeout: timedelta | None = None
    """The time limit for one handler call, after which the attempt fails with HandlerTimeout.

    The worker sets `job.lost`, and cancels a coroutine or stops a child process. In a thread, each
    further database call of a job, task or client raises LeaseLost, as does `set_progress`. A
    second later, the thread stops counting against `limit` and `concurrency`.

    The job stays running until the handler has ended, for at most ten times the timeout. That wait
    also ends shortly before the job's `max_run_time`. If the worker stops first, the timeout is
    recorded when the program exits, unless the lease has expired by then.
    """
    dead_letter_on: tuple[type[BaseException], ...] = ()
    """Exception types that dead-letter the job instead of retrying it."""

    def __post_init__(self) -> None:
        require_number("weight", self.weight)
        if not (0 < self.weight <= MAX_WEIGHT):
            raise InvalidArgument(
                f"weight must be greater than 0 and at most {MAX_WEIGHT:,}, not {self.weight}"
            )
        if self.limit is not None:
            require_at_least("limit", self.limit, 1)
        if self.timeout is not None:
            if not isinstance(self.timeout, timedelta):
                raise TypeError(f"timeout must be timedelta, not {type(self.timeout).__name__}")
            if self.timeout <= timedelta(0):
                raise InvalidArgument(
                    f"timeout must be positive, not {self.timeout.total_seconds():g} s"
                )
        if not isinstance(self.dead_letter_on, tuple):
            raise TypeError(
                f"dead_letter_on must be a tuple, not {type(self.dead_letter_on).__name__}"
            )
        for kind in self.dead_letter_on:
            if not (isinstance(kind, type) and issubclass(kind, BaseException)):
                raise TypeError(f"dead_letter_on must contain exception types, not {kind!r}")

    def _for_job(self, job: Job) -> ConsumerOptions:  # noqa: ARG002
        """Return the options whose `timeout` and `dead_letter_on` apply to the job."""
        return self

    def _task_options(self, job: Job) -> Any:  # noqa: ARG002
        """Return the `TaskOptions` that a failure of the job needs, or None."""
        return None

    def _transactional_tasks(self) -> frozenset[str]:
        """Return the names of the tasks that run in a transaction of the worker."""
        return frozenset()

    def _transactional_in(self, queue: str) -> Transactional:  # noqa: ARG002
        """Return which of the tasks that are declared for the queue are among those."""
        return "none"

    def _for_crash(self) -> Any:
        """Return the consumer whose `dead_letter_on` applies to the crash of a child process."""
        return self

    def _result_for_none(self, job: Job) -> object:  # noqa: ARG002
        """Return the result to store if the handler returns None."""
        return None

    def _lifespan(self, fail: Callable[[Exception], None] | None) -> Any:  # noqa: ARG002
        """Return the sync and async context manager within which a process calls the handler."""
        return nullcontext()

    def _modules(self) -> list[str]:
        """Return the modules in which a child process may find the handler by its name."""
        handler: Any = getattr(self, "handler", None)
        inner = handler.func if isinstance(handler, partial) else handler
        return [getattr(one, "__module__", "") for one in (handler, inner)]


@dataclass(frozen=True, slots=True)
class Consumer(ConsumerOptions, Generic[H]):
    """A handler that receives one job per call, and its options."""

    handler: H
    size: ClassVar[int] = 1
    by_group: ClassVar[bool] = False


@dataclass(frozen=True, slots=True)
class BatchConsumer(ConsumerOptions, Generic[H]):
    """A handler that receives a `Batch` of 1 to `size` ready jobs per call, and its options.

    The handler returns None to ack every job, or a list with one element per job. An element is the
    job's result, or an exception that is treated as if it had been raised for that job. An
    exception that the handler raises applies to the whole batch, so one bad job can cause the
    others to be dead-lettered. A cancel stops the handler only when all its jobs have ended.
    """

    handler: H
    _: KW_ONLY
    size: int = 100
    """The maximum batch size, up to 1,000. A batch is one call against the worker's concurrency."""
    by_group: bool = False
    """If true, each batch holds jobs of one group, as returned by `claim_group`."""

    def __post_init__(self) -> None:
        ConsumerOptions.__post_init__(self)
        require_at_least("size", self.size, 1)
        require_booleans(by_group=self.by_group)


AnyConsumer: TypeAlias = Consumer[Any] | BatchConsumer[Any]


def is_pattern(name: str) -> bool:
    """Return whether `name` stands for all queues that match it."""
    return "*" in name


def first_matches(names: Collection[str], found: Mapping[str, Iterable[str]]) -> dict[str, str]:
    """Map each queue that a pattern has `found`, unless it is named, to the first such pattern."""
    matches: dict[str, str] = {}
    for name in names:
        for queue in found.get(name, ()):
            if queue not in names:
                matches.setdefault(queue, name)
    return matches


class Consumers(dict[str, AnyConsumer]):
    """Consumers by name or pattern. A queue without its own gets the first pattern that matches."""

    matches: Mapping[str, str] = {}
    """The result of `first_matches` in a test helper. A name alone does not show whether its queue
    is a dead-letter queue that a pattern leaves out."""

    def __missing__(self, queue: str) -> AnyConsumer:
        if queue in self.matches:
            return self[self.matches[queue]]
        for name, consumer in self.items():
            if is_pattern(name) and fnmatchcase(queue, name):
                return consumer
        raise KeyError(queue)

    def lifespan(self, fail: Callable[[Exception], None] | None = None) -> Any:
        """Return the lifespan of the tasks, which is the same for all of their queues."""
        return next(iter(self.values()))._lifespan(fail)


def consumers(handlers: Mapping[str, object]) -> Consumers:
    """Return each queue's consumer, giving bare handlers the default options."""
    if not hasattr(handlers, "items"):
        raise TypeError(
            f"handlers must map queue names to handlers, not be {type(handlers).__name__};"
            " for typed tasks, call tasks.worker()"
        )
    found = Consumers()
    for queue, one in handlers.items():
        consumer = one if isinstance(one, Consumer | BatchConsumer) else Consumer(one)
        if not isinstance(queue, str):
            raise TypeError(f"a queue name must be str, not {type(queue).__name__}")
        if is_pattern(queue) and not re.fullmatch(r"[A-Za-z0-9_.:/*-]+", queue):
            raise InvalidArgument(
                f"queue pattern {queue!r} may contain only *, ASCII letters, digits and _ - . : /"
            )
        if not callable(consumer.handler):
            raise TypeError(
                f"the handler for queue {queue} must be callable,"
                f" not {type(consumer.handler).__name__}"
            )
        found[queue] = consumer
    return found


def is_coroutine_function(handler: object) -> bool:
    """Return whether `handler` or its `__call__` method is a coroutine function."""
    call = getattr(type(handler), "__call__", None)  # noqa: B004
    return inspect.iscoroutinefunction(handler) or inspect.iscoroutinefunction(call)
