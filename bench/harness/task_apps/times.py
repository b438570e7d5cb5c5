"""A time for each job, such as its start, in memory that all processes share."""

from __future__ import annotations

import mmap
from pathlib import Path


def create_times(path: Path, jobs: int) -> memoryview[float]:
    """Create the file for a number of jobs, and map it. All times are zero."""
    path.write_bytes(bytes(8 * jobs))
    return open_times(path)


def open_times(path: Path) -> memoryview[float]:
    """Map the file as an array that is indexed by job number."""
    with path.open("r+b") as file:
        return memoryview(mmap.mmap(file.fileno(), 0)).cast("d")
