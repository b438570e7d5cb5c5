"""The monotonic time at which each job started, or zero, in memory that all processes share."""

from __future__ import annotations

import mmap
from pathlib import Path


def create_starts(path: Path, jobs: int) -> memoryview[float]:
    """Create the file for a number of jobs, and map it."""
    path.write_bytes(bytes(8 * jobs))
    return open_starts(path)


def open_starts(path: Path) -> memoryview[float]:
    """Map the file as an array that is indexed by job number."""
    with path.open("r+b") as file:
        return memoryview(mmap.mmap(file.fileno(), 0)).cast("d")
