"""Gives each handler call its own context variables."""

from __future__ import annotations

from contextvars import Context, copy_context
from copy import copy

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
