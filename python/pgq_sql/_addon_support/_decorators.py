"""Support for decorators that wrap any handler: sync or async, single job or batch."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial, wraps
from typing import Any, TypeAlias, TypeVar, cast

from ..models import Job
from ..worker._job._consumers import is_coroutine_function
from ._recording import Recorder, Recording

Work: TypeAlias = Job | Sequence[Job]
"""A handler's argument: one job, or a batch of jobs from one queue."""

HandlerT = TypeVar("HandlerT", bound=Callable[..., Any])


def wrap_handler(
    handler: HandlerT, action: str, recorder_for: Callable[[Work], Recorder]
) -> HandlerT:
    """Wrap each call of `handler` in a `Recording`. The wrapper is async if `handler` is."""
    if not callable(handler):
        raise TypeError(
            f"handler must be a function or coroutine function, not {type(handler).__name__}"
        )
    run = _run_coroutine if is_coroutine_function(handler) else _run
    # Unlike a closure, a partial can be pickled for a child process.
    return cast("HandlerT", wraps(handler)(partial(run, handler, action, recorder_for)))


def _run(handler: Any, action: str, recorder_for: Callable[[Work], Recorder], work: Work) -> object:
    with Recording(action, recorder_for(work)) as recording:
        recording.result = handler(work)
        return recording.result


async def _run_coroutine(
    handler: Any, action: str, recorder_for: Callable[[Work], Recorder], work: Work
) -> object:
    with Recording(action, recorder_for(work)) as recording:
        recording.result = await handler(work)
        return recording.result


def jobs_of(work: Work) -> Sequence[Job]:
    """Return a handler's argument as a sequence of jobs."""
    return [work] if isinstance(work, Job) else work
