"""A handler call, and the interface between the dispatcher and the runners."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, NamedTuple, Protocol

from .._job._consumers import AnyConsumer
from .._job._held_job import HeldJob
from .._job._settlements import Settlement
from .._runtime._timings import Timings
from .._runtime._watchdog import Watchdog


class CallState(Enum):
    """The state of a handler call. Only `HandlerCalls` changes it, under its lock."""

    UNSETTLED = auto()
    """The call waits or runs, and its jobs have no settlements yet."""
    SETTLED = auto()
    """The jobs have their settlements. If the handler still runs, its result will be ignored."""
    STUCK = auto()
    """The handler did not stop after its timeout, and still occupies a slot."""
    ABANDONED = auto()
    """The handler did not stop after its timeout, and the runner has replaced its slot."""


UNSETTLED, SETTLED, STUCK, ABANDONED = CallState  # faster to read than the class's attributes


@dataclass(slots=True, eq=False)
class HandlerCall:
    """One call of a handler, with a single job or a batch."""

    consumer: AnyConsumer
    jobs: Sequence[HeldJob]
    consumer_name: str = ""
    """The queue name or pattern under which a child process finds the consumer."""
    is_transactional: bool = False
    """Whether the call needs one of the worker's transactions in order to start."""
    number: int = 0
    """The position in the order of the claims."""
    start_by: float = math.inf
    """The monotonic time after which the call is returned instead of started."""
    state: CallState = UNSETTLED
    started_at: float | None = None
    """The monotonic time of the handler's start. It is reset when the run time is recorded."""
    deadline: float = math.inf
    """The monotonic time at which the timeout, or the grace period after it, ends."""
    report_at: float = math.inf
    """The monotonic time at which to report a handler that continues after losing its jobs."""
    is_reported: bool = False
    has_returned: object = False
    """For a child process, the shared flag that the child sets when the handler ends. It saves a
    message for each call, and is valid until this call has finished."""
    is_out_of_time: bool = False
    """Whether the handler has reached its `timeout` or its jobs' `max_run_time`."""
    executor: Any = None
    """The thread, task or `RemoteCall` that runs the handler. Only the runner uses this."""
    cancelled: bool = False
    """Whether the runner has cancelled the task."""
    paused_groups: frozenset[str | None] = frozenset()
    """The groups whose jobs must not start, because a handler has paused them since the claim."""


class HostHooks(NamedTuple):
    """What the hosting process does around handlers. The first two are the `call` of `execute`."""

    call: Callable[..., object]
    call_async: Callable[..., Awaitable[object]]
    thread_ended: Callable[[], None]


class RunnerEvents(Protocol):
    """The calls that a runner makes to the worker, from any thread."""

    watchdog: Watchdog

    def slot_added(self) -> None:
        """Report that the runner's `slots` has increased."""

    def removing_slot(self) -> None:
        """Report that `slots` is about to decrease, until a child is replaced or can connect."""

    def startable(self) -> int:
        """Return the number of waiting calls that may start now."""

    def start_next(self) -> HandlerCall | None:
        """Return the next such call, if any. The runner must call its handler at once."""

    def waiting(self, call: HandlerCall, blocks_loop: bool) -> None:
        """Report that the call's handler has polled for another job's result."""

    def fail_running(self, error: BaseException) -> None:
        """Fail the jobs of all running handlers, which cannot continue."""

    def crashed(self, call: HandlerCall, error: BaseException) -> None:
        """Fail a call whose settlements could not be created or reported."""

    def returned(self, call: HandlerCall) -> None:
        """Stop the call's timeout, because its handler has returned or raised."""

    def finished(self, call: HandlerCall, settlements: Sequence[Settlement]) -> None:
        """Report one settlement for each job of a call whose handler has returned."""


class Runner(Protocol):
    """Runs handlers. The dispatcher, lease and watchdog threads call it, so it must not block."""

    @property
    def slots(self) -> int:
        """The number of handlers that can run at a time."""
        ...

    def grace(self, timings: Timings) -> float:
        """Return the seconds for which a stopping worker waits for the cancelled handlers."""
        ...

    def wake(self, count: int) -> None:
        """Start up to `count` additional waiting calls."""

    def inform_handlers(self) -> None:
        """Pass on to running handlers that jobs are lost, or that the drain has begun."""

    def cancel(self, call: HandlerCall) -> None:
        """Stop the call's handler if it is running and can be stopped."""

    def replace(self, call: HandlerCall) -> bool:
        """Free the slot of a handler that `cancel` did not stop. Return False if impossible."""
        ...

    def close(self, timeout: float) -> None:
        """Shut down, waiting up to `timeout` seconds for running handlers."""
