"""Gives each handler call its own context variables, which also report its waits for results."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import Context, ContextVar, copy_context
from copy import copy
from typing import Any

from ...client._internal import running_loop, wait_hook

current_call: ContextVar[Any] = ContextVar("pgq_sql.call")
"""Identifies the call in a handler, and in the tasks and callbacks that it creates."""

ReportWait = Callable[[Any, bool], None]
"""Receives the `current_call` that waits, and whether its wait blocks an event loop."""

MUTABLE = {("decimal", "Context"), ("sentry_sdk.scope", "Scope")}
"""Classes whose libraries change the value of a context variable in place instead of setting it."""


class StartContext:
    """The context variables at the start of a worker, a child process or a drain."""

    def __init__(self) -> None:
        self._context = copy_context()
        self._mutable = [
            (variable, value)
            for variable, value in self._context.items()
            if (type(value).__module__, type(value).__name__) in MUTABLE
        ]

    def copy(self) -> Context:
        """Return the context for one handler call."""
        context = self._context.copy()
        for variable, value in self._mutable:
            context.run(variable.set, copy(value))
        return context


def adopt(context: Context) -> None:
    """Set the variables of a context in which another thread or task ran a part of this call."""
    for variable, value in context.items():
        variable.set(value)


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
