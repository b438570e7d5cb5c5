"""Temporary handlers for the signals that stop a worker."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)


@contextmanager
def handle_signals(callback: Callable[[], None]) -> Iterator[None]:
    """Call `callback` on each stop signal, and restore the previous handlers on exit."""
    previous = {number: signal.signal(number, lambda *_: callback()) for number in STOP_SIGNALS}
    try:
        yield
    finally:
        for number, handler in previous.items():
            # None means that the previous handler was not installed from Python.
            signal.signal(number, signal.SIG_DFL if handler is None else handler)


@contextmanager
def handle_signals_in_loop(callback: Callable[[], None]) -> Iterator[None]:
    """Like `handle_signals`, but wake the event loop even if another thread gets the signal."""
    loop = asyncio.get_running_loop()
    previous = {number: signal.getsignal(number) for number in STOP_SIGNALS}
    for number in STOP_SIGNALS:
        loop.add_signal_handler(number, callback)
    try:
        yield
    finally:
        for number, handler in previous.items():
            loop.remove_signal_handler(number)
            # The loop restores the default, but asyncio.run has its own SIGINT handler.
            signal.signal(number, signal.SIG_DFL if handler is None else handler)
