"""Runs the command on a pseudo-terminal."""

import os
import pty
import select
import subprocess
import sys
import time
from contextlib import contextmanager

from support.worker.workers import WAIT_TIMEOUT


@contextmanager
def on_a_terminal(dsn, *arguments):
    """Start `pgq` on a pseudo-terminal. Yield the process and the controlling descriptor."""
    controller, terminal = pty.openpty()
    command = [sys.executable, "-m", "pgq_sql", *arguments]
    environment = {**os.environ, "PGQ_DSN": dsn, "TERM": "xterm", "COLUMNS": "100"}
    process = subprocess.Popen(
        command, stdin=terminal, stdout=terminal, stderr=terminal, env=environment
    )
    os.close(terminal)
    try:
        yield process, controller
    finally:
        process.kill()
        process.wait()
        os.close(controller)


def read_until(terminal, text):
    """Read from the terminal until `text` appears, and return all that was read."""
    output = b""
    deadline = time.monotonic() + WAIT_TIMEOUT
    while text not in output:
        ready, _, _ = select.select([terminal], [], [], max(0.0, deadline - time.monotonic()))
        assert ready, f"expected {text!r}, got {output!r}"
        output += os.read(terminal, 10_000)
    return output
