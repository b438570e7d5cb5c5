"""The directory of prometheus_client's multiprocess mode. This module works without the library."""

import os
from contextlib import suppress
from pathlib import Path

from ...worker._internal import log

VARIABLE = "PROMETHEUS_MULTIPROC_DIR"


def metrics_directory() -> Path | None:
    """Return the directory that the environment names, in either of the library's spellings."""
    name = os.environ.get(VARIABLE, os.environ.get(VARIABLE.lower()))
    return None if name is None else Path(name)


def create_metrics_directory() -> None:
    """Create the directory if possible. Its files stay, because another program may use them."""
    if folder := metrics_directory():
        with suppress(OSError):
            folder.mkdir(parents=True, exist_ok=True)


def check_metrics_directory() -> None:
    """Warn of an unusable directory. The worker still starts, because jobs do not need it."""
    folder = metrics_directory()
    if folder and not (os.access(folder, os.W_OK | os.X_OK) and folder.is_dir()):
        log.warning("%s is %s, which is not a writable directory", VARIABLE, folder)
