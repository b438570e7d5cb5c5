"""The CPU time of processes, on Linux."""

from __future__ import annotations

import os
import time
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

CPU_STATES = ("user", "nice", "system", "idle", "iowait", "irq", "softirq", "steal")


def cpu_seconds(pids: Iterable[int]) -> float:
    """Return the total CPU time of the processes."""
    # /proc counts only hundredths of a second, and Python lacks clock_getcpuclockid(). This is
    # that function's result on Linux.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def cpu_seconds_with_descendants(roots: Iterable[int]) -> float:
    """Return the total CPU time of the processes and of their running and ended descendants."""
    seconds = 0.0
    for pid in with_descendants(roots):
        with suppress(OSError):  # The process has just ended.
            seconds += cpu_seconds([pid]) + _ended_children(_stat(pid))
    return seconds


def with_descendants(roots: Iterable[int]) -> list[int]:
    """Return the ids of the processes and of their descendants, parents first."""
    children = defaultdict[int, list[int]](list)
    for pid in (int(name) for name in os.listdir("/proc") if name.isdigit()):
        with suppress(OSError):  # The process has just ended.
            children[parent(pid)].append(pid)
    pids = list(roots)
    for pid in pids:
        pids.extend(children[pid])
    return pids


def machine_ticks() -> dict[str, int]:
    """Return the time that the machine's CPUs have spent in each state."""
    fields = Path("/proc/stat").read_text().split()[1:]
    return dict(zip(CPU_STATES, map(int, fields), strict=False))


def percentage_since(before: dict[str, int], *states: str) -> int:
    """Return the percentage of time in these states since `machine_ticks` returned `before`."""
    spent = {state: now - before[state] for state, now in machine_ticks().items()}
    return round(100 * sum(spent[state] for state in states) / max(sum(spent.values()), 1))


def parent(pid: int) -> int:
    """Return the id of a process's parent."""
    return int(_stat(pid)[1])


def _ended_children(fields: list[bytes]) -> float:
    return sum(map(int, fields[13:15])) / os.sysconf("SC_CLK_TCK")


def _stat(pid: int) -> list[bytes]:
    """Return the fields of /proc/PID/stat that follow the program's name."""
    return Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
