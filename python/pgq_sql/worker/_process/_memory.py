"""Applies `max_memory_per_process` to a child."""

from __future__ import annotations

import mmap
import subprocess
from contextlib import suppress
from pathlib import Path

from .._runtime._log import log


class MemoryLimit:
    """A limit on the resident memory of each child, in bytes. None means that there is none."""

    def __init__(self, limit: int | None) -> None:
        self._limit = limit
        self._warned = False

    def check_start(self, pid: int) -> None:
        """Warn once if a child exceeds the limit before its first call."""
        if not self._warned and (excess := self._excess(pid)):
            self._warned = True
            log.warning("a new child process %s, so each child will run only one call", excess)

    def is_exceeded(self, pid: int) -> bool:
        """Return whether a child must be replaced, and if so, log the reason."""
        if excess := self._excess(pid):
            log.info("replacing child process %d: it %s", pid, excess)
        return bool(excess)

    def _excess(self, pid: int) -> str | None:
        if self._limit is None or (used := _resident_bytes(pid)) <= self._limit:
            return None
        return f"uses {used:,} bytes of memory, more than max_memory_per_process ({self._limit:,})"


def _resident_bytes(pid: int) -> int:
    """Return the current size, or 0 if the process has ended.

    The peak that `getrusage` reports would include the parent's size at the child's start.
    """
    with suppress(OSError):
        return int(Path(f"/proc/{pid}/statm").read_bytes().split()[1]) * mmap.PAGESIZE
    with suppress(OSError, ValueError, subprocess.SubprocessError):
        return int(subprocess.check_output(["/bin/ps", "-o", "rss=", "-p", str(pid)])) * 1024  # noqa: S603
    return 0
