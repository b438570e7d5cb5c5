"""Keeps a thread from acting for the job that happened to start it.

With `sys.flags.thread_inherit_context`, the default on free-threaded Python, a thread keeps a copy
of its creator's context variables for life. Without that flag, this module has no effect.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from concurrent import futures
from contextvars import ContextVar, copy_context
from functools import cache, partial, wraps
from typing import Any

from ...client._internal import running_loop
from .._job._held_job import HeldJob

INHERITS = bool(getattr(sys.flags, "thread_inherit_context", False))

_thread = threading.local()


@cache
def follow_submitters() -> None:
    """Run each call of a `ThreadPoolExecutor` with its submitter's values of our variables.

    Only `submit` knows the job. A thread cannot tell whether one job or several use its pool.
    """
    if not INHERITS:
        return
    original: Any = futures.ThreadPoolExecutor.submit
    pickling = getattr(futures, "InterpreterPoolExecutor", ())

    @wraps(original)
    def submit(self: Any, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        call = fn if isinstance(self, pickling) else partial(_call_with, _our_values(), fn)
        return original(self, call, *args, **kwargs)

    futures.ThreadPoolExecutor.submit = submit  # type: ignore[method-assign]


def is_outdated(job: HeldJob) -> bool:
    """Return whether the job has ended, and this thread may have only inherited it.

    The calls in executors and event loops have the variables of the code that scheduled them.
    """
    state = job._state
    if not (INHERITS and state.ended) or (state.steps and state.steps.running):
        return False
    return not hasattr(_thread, "serves_executor") and running_loop() is None


def _our_values() -> dict[ContextVar[Any], object]:
    """Return the package's variables, each of which treats None as unset."""
    return {one: value for one, value in copy_context().items() if one.name.startswith("pgq_sql.")}


def _call_with(
    values: dict[ContextVar[Any], object], fn: Callable[..., Any], /, *args: Any, **kwargs: Any
) -> Any:
    # The call stays in the thread's context, where an initializer may have set other variables.
    _thread.serves_executor = True
    for variable, value in (dict.fromkeys(_our_values()) | values).items():
        variable.set(value)
    return fn(*args, **kwargs)
