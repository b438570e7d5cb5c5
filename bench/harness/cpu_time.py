"""The CPU time of processes, on Linux."""

from __future__ import annotations

import os
import time
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path


def cpu_seconds(pids: Iterable[int]) -> float:
    """Return the total CPU time of the processes."""
    # /proc counts only hundredths of a second, and Python lacks clock_getcpuclockid(). This is
    # that function's result on Linux.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def cpu_seconds_with_descendants(roots: Iterable[int]) -> float:
    """Return the total CPU time of the processes and of their running and ended descendants."""
    children, seconds = defaultdict[int, list[int]](list), {}
    for pid in (int(name) for name in os.listdir("/proc") if name.isdigit()):
        with suppress(OSError):  # The process has just ended.
            fields = _stat(pid)
            ended_children = sum(map(int, fields[13:15])) / os.sysconf("SC_CLK_TCK")
            seconds[pid] = cpu_seconds([pid]) + ended_children
            children[int(fields[1])].append(pid)
    pids = list(roots)
    for pid in pids:
        pids.extend(children[pid])
    return sum(seconds[pid] for pid in pids)


def parent(pid: int) -> int:
    """Return the id of a process's parent."""
    return int(_stat(pid)[1])


def _stat(pid: int) -> list[bytes]:
    """Return the fields of /proc/PID/stat that follow the program's name."""
    return Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
