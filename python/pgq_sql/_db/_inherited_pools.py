"""Tells a psycopg pool that this process has opened from one that it has inherited."""

from __future__ import annotations

import sys
import threading
from pathlib import Path

from . import _fork

_THREADS = Path("/proc/self/task")


def has_threads(pool: object) -> bool:
    """Return whether `may_be_inherited` is exact for this kind of pool."""
    pools = sys.modules.get("psycopg_pool")  # an optional dependency
    return pools is not None and isinstance(pool, pools.ConnectionPool)


def may_be_inherited(pool: object) -> bool:
    """Return whether a parent process may have opened this open pool.

    A synchronous pool starts a named thread when it opens, and a fork does not copy that thread.
    """
    name = f"{getattr(pool, 'name', None)}-scheduler"
    threads = [thread for thread in threading.enumerate() if thread.name == name]
    return not all(map(_runs_here, threads)) if threads else _fork.is_child


def _runs_here(thread: threading.Thread) -> bool:
    # After a fork without hooks, Python still lists the parent's threads as alive.
    if (_THREADS / str(threading.get_native_id())).exists():
        return (_THREADS / str(thread.native_id)).exists()
    return thread not in _fork.earlier_threads
