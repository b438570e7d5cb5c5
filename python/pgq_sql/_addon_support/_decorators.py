"""Support for decorators that wrap any handler: sync or async, single job or batch."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import wraps
from typing import Any, TypeAlias, TypeVar, cast

from ..models import Job
from ..worker._job._consumers import is_coroutine_function

Work: TypeAlias = Job | Sequence[Job]
"""A handler's argument: one job, or a batch of jobs from one queue."""
ContextFactory: TypeAlias = Callable[[Work], AbstractContextManager[Callable[[object], None]]]
"""Creates the context for a handler call. The context yields a callback for the return value."""

HandlerT = TypeVar("HandlerT", bound=Callable[..., Any])


def wrap_handler(handler: HandlerT, make_context: ContextFactory) -> HandlerT:
    """Wrap each call of `handler` in a context. The wrapper is async if `handler` is."""
    if not callable(handler):
        raise TypeError(
            f"handler must be a function or coroutine function, not {type(handler).__name__}"
        )
    call = cast("Callable[[Work], Any]", handler)
    if is_coroutine_function(handler):

        @wraps(call)
        async def run_coroutine(work: Work) -> object:
            with make_context(work) as on_result:
                result: object = await call(work)
                on_result(result)
                return result

        return cast("HandlerT", run_coroutine)

    @wraps(call)
    def run(work: Work) -> object:
        with make_context(work) as on_result:
            result: object = call(work)
            on_result(result)
            return result

    return cast("HandlerT", run)


def jobs_of(work: Work) -> Sequence[Job]:
    """Return a handler's argument as a sequence of jobs."""
    return [work] if isinstance(work, Job) else work
