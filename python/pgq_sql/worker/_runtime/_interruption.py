"""Interrupts the handler in the main thread of a child process."""

from __future__ import annotations

import asyncio
import inspect
import signal
import threading
from collections.abc import Callable
from typing import Any

from ...client._internal import running_loop


class Interrupted(KeyboardInterrupt):
    """Ends a handler that must stop. Its base class makes psycopg cancel a running statement."""


def _interrupt_signal() -> int:
    """Return a signal that an application is unlikely to use."""
    return signal.SIGRTMIN + 13 if hasattr(signal, "SIGRTMIN") else signal.SIGURG


class _Thread(threading.local):
    """Delays `Interrupted` until the end of a `with` block. Only the main thread ever raises it."""

    open_blocks = 0
    in_handler = False
    is_due = False

    def __enter__(self) -> None:
        self.open_blocks += 1

    def __exit__(self, *_: object) -> None:
        self.open_blocks -= 1
        self.raise_if_due()

    def raise_if_due(self) -> None:
        if self.is_due and self.in_handler and not self.open_blocks:
            self.is_due = False
            raise Interrupted


uninterrupted = _Thread()
"""The context for code that must not end halfway, such as the sending of a message."""


def call_interruptibly(function: Callable[..., object], *arguments: object) -> object:
    """Call a function. In a child's main thread, an interruption raises `Interrupted` in it."""
    try:
        uninterrupted.in_handler = True
        uninterrupted.raise_if_due()
        return function(*arguments)
    finally:
        uninterrupted.in_handler = False


class Interrupter:
    """Interrupts a child's handler. Create it in the main thread.

    An interruption applies to all later handlers too, because the child exits after it.
    """

    def __init__(self) -> None:
        self._main_thread = threading.get_ident()
        self._requests = self._handled = 0
        self._task: asyncio.Task[Any] | None = None
        signal.signal(_interrupt_signal(), self._on_signal)

    def interrupt(self) -> None:
        """Interrupt the running or the next handler. Call this from another thread."""
        self._requests += 1
        signal.pthread_kill(self._main_thread, _interrupt_signal())

    async def call_async(self, handler: Callable[[object], object], work: object) -> object:
        """Await a handler, which an interruption cancels."""
        try:
            self._task = asyncio.current_task()
            if self._handled:
                raise asyncio.CancelledError
            result = handler(work)
            return await result if inspect.isawaitable(result) else result
        finally:
            self._task, uninterrupted.in_handler = None, False

    def _on_signal(self, *_: object) -> None:
        if self._handled == self._requests:
            return  # another program has sent the signal
        is_repeated, self._handled = self._handled > 0, self._requests
        if self._task is not None:
            loop = self._task.get_loop()
            loop.call_soon_threadsafe(self._cancel)
            if is_repeated and running_loop() is loop and asyncio.current_task(loop) is not None:
                # A task is blocking the loop, which therefore cannot deliver a cancellation.
                uninterrupted.in_handler = True
        uninterrupted.is_due = True
        uninterrupted.raise_if_due()

    def _cancel(self) -> None:
        if self._task is not None:
            self._task.cancel()
