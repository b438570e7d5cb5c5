"""Starts and kills a child process together with the processes that it starts."""

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from contextlib import ExitStack, suppress
from multiprocessing import Pipe, spawn
from subprocess import DEVNULL, Popen, TimeoutExpired
from typing import Any

# The monitor is a process, because a thread of the child cannot run while a handler holds the GIL.
MONITOR = """\
import os, time
while os.getppid() == {parent}: time.sleep(0.2)
os.killpg(0, 9)"""
CHILD = """\
import sys; sys.path[:] = sys.argv[1:]
from {package}._child import main; main({descriptor})"""
ORPHAN_TIMEOUT = 1.0
"""Seconds to wait for the other processes of a killed group."""


class ProcessGroup:
    """A child, and a monitor process that kills the group if the parent dies.

    `multiprocessing.Process` cannot start in a new process group, and reaps the children of other
    threads.
    """

    def __init__(self) -> None:
        self.killed = self._collected = False
        self._lock = threading.Lock()
        with ExitStack() as stack:
            self._pipe, theirs = map(stack.enter_context, Pipe())
            code = MONITOR.format(parent=os.getpid())
            self._monitor = stack.enter_context(
                Popen([sys.executable, "-I", "-S", "-c", code], process_group=0)  # noqa: S603
            )
            stack.callback(self.kill)
            command = spawn.get_command_line()  # includes the interpreter's options
            code = CHILD.format(package=__package__, descriptor=theirs.fileno())
            self._child = Popen(  # noqa: S603
                [*command[: command.index("-c")], "-u", "-c", code, *sys.path],
                stdin=DEVNULL,
                pass_fds=[theirs.fileno()],
                process_group=self._monitor.pid,
            )
            theirs.close()
            self._resources = stack.pop_all()

    @property
    def pid(self) -> int:
        """The child's process id."""
        return self._child.pid

    def send(self, *message: object) -> None:
        """Send a message. If the child has ended, `receive` reports that."""
        with suppress(OSError):
            self._pipe.send(message)

    def receive(self, timeout: float) -> Any:
        """Return the next message, or None after `timeout`. Raise EOFError if the child ended."""
        # Another process may have inherited the child's end of the pipe.
        ended = self._child.poll() is not None
        with suppress(OSError):
            if self._pipe.poll(timeout):
                return self._pipe.recv()
            if not ended:
                return None
        raise EOFError

    def kill(self) -> None:
        """Kill the group. Any thread can call this."""
        with self._lock, suppress(ProcessLookupError, PermissionError):
            if not self.killed:
                self.killed = True
                # The id cannot have been reused, because the monitor is reaped only after this.
                os.killpg(self._monitor.pid, signal.SIGKILL)

    def close(self, timeout: float = 0) -> str:
        """Wait up to `timeout` for the child, kill the group, and describe how the child ended."""
        with suppress(TimeoutExpired):
            self._child.wait(timeout)
        self._resources.close()
        self._child.kill()  # it may have left the group
        status = self._child.wait()
        self._collect_orphans()
        if status >= 0:
            return f"exited with status {status}"
        names = {one.value: one.name for one in signal.Signals}
        return f"was killed by {names.get(-status, f'signal {-status}')}"

    def _collect_orphans(self) -> None:
        """Wait for the child's own processes, which a parent that is PID 1 inherits."""
        if self._collected:
            return  # the group's id may have been reused
        self._collected = True
        deadline = time.monotonic() + ORPHAN_TIMEOUT
        with suppress(ChildProcessError):
            while time.monotonic() < deadline:
                if not os.waitpid(-self._monitor.pid, os.WNOHANG)[0]:
                    time.sleep(0.005)
