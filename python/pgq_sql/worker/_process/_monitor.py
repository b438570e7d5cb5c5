"""Starts the process that kills a child's process group when the worker dies.

The monitor leads the group, and waits for the end of a pipe that only the worker holds open. It is
a process, because a thread of the child cannot run while a handler holds the GIL.
"""

from __future__ import annotations

import os
import sys
from subprocess import PIPE, Popen
from weakref import WeakSet

SHELL = "/bin/sh"
# A service manager may signal every process. Python keeps the inherited mask, but a shell need not.
IN_SHELL = "trap '' INT TERM; read line; kill -s KILL 0"
IN_PYTHON = "import os; os.read(0, 1); os.killpg(0, 9)"

_monitors: WeakSet[Popen[bytes]] = WeakSet()


def start_monitor() -> Popen[bytes]:
    """Start a monitor in a new process group."""
    try:
        # A shell needs a small fraction of an interpreter's memory and start-up time.
        return _start([SHELL, "-c", IN_SHELL], environment={})
    except OSError:  # some container images have no shell
        return _start([sys.executable, "-I", "-S", "-c", IN_PYTHON], environment=None)


def _start(command: list[str], environment: dict[str, str] | None) -> Popen[bytes]:
    monitor = Popen(command, stdin=PIPE, bufsize=0, env=environment, process_group=0)  # noqa: S603
    _monitors.add(monitor)
    return monitor


def _close_pipes() -> None:
    """Keep a fork of the worker from holding the pipes open after the worker's death."""
    for monitor in _monitors:
        assert monitor.stdin is not None
        monitor.stdin.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_pipes)
