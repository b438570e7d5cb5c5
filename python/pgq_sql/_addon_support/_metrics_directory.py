"""The directory of prometheus_client's multiprocess mode. This module works without the library."""

import errno
import os
import shutil
from contextlib import suppress
from pathlib import Path

from ._recording import log

VARIABLE = "PROMETHEUS_MULTIPROC_DIR"
MIN_FREE_BYTES = 64 * 1024
"""Enough for several processes to add a series at the same time."""


def metrics_directory() -> Path | None:
    """Return the directory that the environment names, in either of the library's spellings."""
    name = os.environ.get(VARIABLE, os.environ.get(VARIABLE.lower()))
    return None if name is None else Path(name)


def create_metrics_directory() -> None:
    """Create the directory if possible. Its files stay, because another program may use them."""
    if folder := metrics_directory():
        with suppress(OSError):
            folder.mkdir(parents=True, exist_ok=True)


def require_free_space() -> None:
    """Raise OSError if the directory's file system is full.

    The library adds a series by writing to a sparse, mapped file. Without space, that raises no
    exception, but kills the process with SIGBUS.
    """
    if (folder := metrics_directory()) and folder.is_dir():
        total, _, free = shutil.disk_usage(folder)
        if total and free < MIN_FREE_BYTES:  # a file system without a limit reports zeros
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), str(folder))


def check_metrics_directory() -> None:
    """Warn of an unusable directory. The worker still starts, because jobs do not need it."""
    folder = metrics_directory()
    if folder and not (os.access(folder, os.W_OK | os.X_OK) and folder.is_dir()):
        log.warning("%s is %s, which is not a writable directory", VARIABLE, folder)
