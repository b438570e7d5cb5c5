"""Support for decorators that wrap any handler: sync or async, single job or batch."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import wraps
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
    call = cast("Callable[[Work], Any]", handler)
    if is_coroutine_function(handler):

        @wraps(call)
        async def run_coroutine(work: Work) -> object:
            with Recording(action, recorder_for(work)) as recording:
                recording.result = await call(work)
                return recording.result

        return cast("HandlerT", run_coroutine)

    @wraps(call)
    def run(work: Work) -> object:
        with Recording(action, recorder_for(work)) as recording:
            recording.result = call(work)
            return recording.result

    return cast("HandlerT", run)


def jobs_of(work: Work) -> Sequence[Job]:
    """Return a handler's argument as a sequence of jobs."""
    return [work] if isinstance(work, Job) else work
