"""Collects the ended orphans that Linux assigns to PID 1 of a container, or to a subreaper.

The kernel does not tell an orphan from a process that the application has started, and only one
wait gets the exit status. A process is therefore left alone while anything may still wait for it.
"""

from __future__ import annotations

import gc
import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

INTERVAL = 2.0
"""Seconds between checks. A process is collected when two checks in a row find it ended."""
PR_GET_CHILD_SUBREAPER = 37


def collect_orphans() -> None:
    """Collect orphans from now on, if this process receives them."""
    if sys.platform == "linux" and (os.getpid() == 1 or _is_subreaper()):
        _start(os.getpid())


def _is_subreaper() -> bool:
    with suppress(ImportError, OSError, AttributeError):
        import ctypes

        flag = ctypes.c_int()
        ctypes.CDLL(None).prctl(PR_GET_CHILD_SUBREAPER, ctypes.byref(flag), 0, 0, 0)
        return bool(flag.value)
    return False


@cache
def _start(pid: int) -> None:
    with suppress(OSError):
        if Path("/proc/self").readlink().name == str(pid):  # or it shows another PID namespace
            threading.Thread(target=Collector().run, name="pgq-orphans", daemon=True).start()


class _Child(NamedTuple):
    pid: int
    started_at: int
    """This tells processes with the same id apart."""
    ended: bool


class Collector:
    """Waits for the ended children of this process that the application has not started."""

    def __init__(self) -> None:
        # The application may have started these in any way.
        self._earlier = {one._replace(ended=True) for one in _children() if not one.ended}
        self._ended: set[_Child] = set()
        self._owners: WeakValueDictionary[int, Any] = WeakValueDictionary()

    def run(self) -> None:
        while True:
            self.check()
            time.sleep(INTERVAL)

    def check(self) -> None:
        """Collect the orphans that had already ended at the previous check."""
        previous = self._ended
        self._ended = {one for one in _children() if one.ended} if _any_ended() else set()
        candidates = (self._ended & previous) - self._earlier
        pids = {one.pid for one in candidates} - _of_other_threads()
        if not all(map(self._is_owned, pids)):
            self._owners = WeakValueDictionary(_process_objects())  # this reads the whole heap
        for pid in pids:
            if not self._is_owned(pid):
                with suppress(ChildProcessError):
                    os.waitpid(pid, os.WNOHANG)

    def _is_owned(self, pid: int) -> bool:
        return (owner := self._owners.get(pid)) is not None and owner.returncode is None


def _any_ended() -> bool:
    with suppress(ChildProcessError):
        return os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None
    return False


def _children() -> Iterator[_Child]:
    for folder in Path("/proc").iterdir():
        if folder.name.isdigit():
            with suppress(OSError, ValueError):  # the process is gone
                state, parent, *rest = (folder / "stat").read_bytes().rpartition(b")")[2].split()
                if int(parent) == os.getpid():
                    yield _Child(int(folder.name), int(rest[17]), state == b"Z")


def _of_other_threads() -> set[int]:
    """Return the processes that other threads have started. Orphans go to the main thread."""
    pids: set[int] = set()
    for task in Path("/proc/self/task").iterdir():
        if task.name != str(os.getpid()):
            with suppress(OSError):  # the thread has ended, or the kernel lacks this file
                pids.update(map(int, (task / "children").read_bytes().split()))
    return pids


def _process_objects() -> Iterator[tuple[int, object]]:
    """Yield the objects of subprocess, asyncio and multiprocessing that may still wait."""
    from multiprocessing import popen_fork

    kinds: list[type] = [subprocess.Popen, popen_fork.Popen]
    for kind in kinds:
        kinds += type.__subclasses__(kind)
    for one in gc.get_referrers(*kinds):
        if type(one) in kinds and getattr(one, "returncode", 0) is None:
            yield getattr(one, "pid", 0), one
