"""Runs the command on a pseudo-terminal."""

from __future__ import annotations

import os
import pty
import select
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager

from support.workers import PATIENCE


@contextmanager
def on_a_terminal(dsn: str, *arguments: str) -> Iterator[tuple[subprocess.Popen[bytes], int]]:
    """Run a command as a person at a terminal would; the other end is what it shows."""
    ours, its = pty.openpty()
    command = [sys.executable, "-m", "pgq_sql.cli", *arguments]
    environment = {**os.environ, "PGQ_DSN": dsn, "TERM": "xterm", "COLUMNS": "100"}
    process = subprocess.Popen(command, stdin=its, stdout=its, stderr=its, env=environment)
    os.close(its)
    try:
        yield process, ours
    finally:
        process.kill()
        process.wait()
        os.close(ours)


def read_until(terminal: int, text: bytes) -> bytes:
    """What a terminal shows up to that text."""
    shown = b""
    ends = time.monotonic() + PATIENCE
    while text not in shown:
        ready, _, _ = select.select([terminal], [], [], max(0.0, ends - time.monotonic()))
        assert ready, f"{text!r} did not come; {shown!r} did"
        shown += os.read(terminal, 10_000)
    return shown
