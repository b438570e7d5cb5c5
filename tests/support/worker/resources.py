"""Lists the threads and open files of this process."""

from __future__ import annotations

import os
import threading
from contextlib import suppress

# A timeout, in seconds, that is generous even on a loaded machine.
WAIT_TIMEOUT = 60.0


def files() -> dict[int, str]:
    """Return the target of each open file descriptor."""
    found = {}
    for name in os.listdir("/dev/fd"):
        with suppress(OSError):  # the descriptor that listdir used is already closed
            found[int(name)] = os.readlink(f"/dev/fd/{name}")
    return found


def threads() -> list[str]:
    """Return the names of the running worker threads."""
    names = [thread.name for thread in threading.enumerate() if thread.name.startswith("pgq-")]
    # The loop of async tasks lasts as long as the process, because applications bind pools to it.
    return [name for name in names if name != "pgq-tasks-loop"]
