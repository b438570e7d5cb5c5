"""Measures the CPU time that other processes use during an experiment, on Linux."""

import os
import time

from bench.harness.cpu_time import cpu_seconds_with_descendants, machine_ticks

MAX_CORES_WHEN_ALONE = 0.2
"""Allows for the kernel's threads, and for the children of workers that the experiment kills."""


class OtherLoad:
    """Counts every process but this one and its descendants. A server of `pg_ctl` is not one."""

    def __init__(self) -> None:
        self._began, self._before = time.monotonic(), _other_seconds()

    def cores(self) -> float:
        """Returns the mean number of cores that the other processes have used."""
        # The kernel only samples the machine's time, so the difference can be slightly negative.
        used = max(0.0, _other_seconds() - self._before)
        return round(used / (time.monotonic() - self._began), 2)


def describe_load(cores: float) -> str:
    verdict = "ran alone" if cores <= MAX_CORES_WHEN_ALONE else "did not run alone"
    return f"The experiment {verdict}: other processes used {cores:.2f} cores on average."


def _other_seconds() -> float:
    ticks = machine_ticks()
    busy = (ticks["user"] + ticks["nice"] + ticks["system"]) / os.sysconf("SC_CLK_TCK")
    return busy - cpu_seconds_with_descendants([os.getpid()])
