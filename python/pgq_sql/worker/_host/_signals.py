"""Temporary handlers for the signals that stop a worker, which forked children do not inherit."""

from __future__ import annotations

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from ._exit import limit_exit

STOP_SIGNALS = tuple(
    getattr(signal, name) for name in ("SIGTERM", "SIGINT", "SIGBREAK") if hasattr(signal, name)
)
"""On Windows, another process cannot send SIGTERM, and sends Ctrl-Break instead."""

_active: list[tuple[Callable[[], float | None], Callable[[], None] | None]] = []
"""The arguments of the open `handle_signals` contexts."""
_previous: dict[int, Any] = {}
"""The handlers that the first of these contexts replaced."""
_signalled = False
"""Whether a signal has stopped a worker since the first of these contexts opened."""
_forking = threading.local()
"""Holds the signal mask of a thread while it forks."""


@contextmanager
def handle_signals(
    stop: Callable[[], float | None], interrupt: Callable[[], None] | None = None
) -> Iterator[None]:
    """Call `stop` on each stop signal. The last context to exit restores the previous handlers.

    A worker's `stop` returns the monotonic time at which its drain ends. `interrupt` may raise, so
    it is called after the `stop` of every context. The main thread must not wait for longer than
    `SIGNAL_CHECK_INTERVAL` at a time.
    """
    global _signalled
    if threading.current_thread() is not threading.main_thread():
        raise ValueError("signals=True works only in the main thread")
    _active.append((stop, interrupt))
    try:
        for number in STOP_SIGNALS:
            _previous.setdefault(number, signal.signal(number, _handle))
        if _signalled:
            stop()
        yield
    finally:
        with suppress(ValueError):  # a forked child has cleared the list
            _active.remove((stop, interrupt))
        if not _active:
            _signalled = False
            while _previous:
                replaced, handler = _previous.popitem()
                # None means that the previous handler was not installed from Python.
                signal.signal(replaced, signal.SIG_DFL if handler is None else handler)


def _handle(*_: object) -> None:
    global _signalled
    answers = [stop() for stop, _ in _active]
    deadlines = [answer for answer in answers if answer is not None]
    if deadlines:
        _signalled = True
        limit_exit(max(deadlines))
    for _stop, interrupt in _active:
        if interrupt is not None:
            interrupt()


def _block() -> None:
    # The child inherits the mask, so an early signal stays pending until its handlers are reset.
    if _active:
        _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())


def _unblock() -> None:
    if (mask := vars(_forking).pop("mask", None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _reset_in_child() -> None:
    global _signalled
    if not _active:
        _unblock()
        return
    _active.clear()
    _previous.clear()
    _signalled = False
    # The descriptor and the previous handlers may belong to the parent's event loop.
    signal.set_wakeup_fd(-1)
    for number in STOP_SIGNALS:
        signal.signal(number, signal.SIG_DFL)
    _unblock()
    # This comes last, because Python would discard a KeyboardInterrupt raised in a fork hook.
    signal.signal(signal.SIGINT, signal.default_int_handler)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_block, after_in_parent=_unblock, after_in_child=_reset_in_child)
