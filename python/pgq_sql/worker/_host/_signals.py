"""Temporary handlers for the signals that stop a worker, which forked children do not inherit."""

from __future__ import annotations

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)

_active: set[Callable[..., None]] = set()
"""The handlers of the open `handle_signals` contexts."""
_forking = threading.local()
"""Holds the signal mask of a thread while it forks."""


@contextmanager
def handle_signals(callback: Callable[[], None]) -> Iterator[None]:
    """Call `callback` on each stop signal, and restore the previous handlers on exit.

    The main thread must not wait for longer than `SIGNAL_CHECK_INTERVAL` at a time.
    """

    def handle(*_: object) -> None:
        callback()

    previous = {number: signal.signal(number, handle) for number in STOP_SIGNALS}
    _active.add(handle)
    try:
        yield
    finally:
        for number, handler in previous.items():
            # None means that the previous handler was not installed from Python.
            signal.signal(number, signal.SIG_DFL if handler is None else handler)
        _active.discard(handle)


def _block() -> None:
    # The child inherits the mask, so an early signal stays pending until its handlers are reset.
    if _active:
        _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())


def _unblock() -> None:
    if (mask := vars(_forking).pop("mask", None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _reset_in_child() -> None:
    if not _active:
        _unblock()
        return
    _active.clear()
    # The descriptor and the previous handlers may belong to the parent's event loop.
    signal.set_wakeup_fd(-1)
    for number in STOP_SIGNALS:
        signal.signal(number, signal.SIG_DFL)
    _unblock()
    # This comes last, because Python would discard a KeyboardInterrupt raised in a fork hook.
    signal.signal(signal.SIGINT, signal.default_int_handler)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_block, after_in_parent=_unblock, after_in_child=_reset_in_child)
