"""Tells the worker when a handler waits for another job's result."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar, copy_context
from typing import Any

from ...client._internal import running_loop, wait_hook
from .._handlers._context import StartContext

current_call: ContextVar[Any] = ContextVar("pgq_sql.call")
"""Identifies the call in a handler, and in the tasks and callbacks that it creates."""

ReportWait = Callable[[Any, bool], None]
"""Receives the `current_call` that waits, and whether its wait blocks an event loop."""


class _WaitReporter:
    runs_jobs = False

    def __init__(self, report: ReportWait) -> None:
        self._report = report

    def polled(self, job_id: int, has_timeout: bool) -> bool:  # noqa: ARG002
        self._report(current_call.get(), running_loop() is not None)
        return False

    async def async_polled(self, job_id: int, has_timeout: bool) -> bool:  # noqa: ARG002
        self._report(current_call.get(), False)
        return False


def reporting_waits(report: ReportWait) -> StartContext:
    """Return the start context of a runner, which must set `current_call` in each copy."""
    context = copy_context()
    context.run(wait_hook.set, _WaitReporter(report))
    return context.run(StartContext)
