"""Lists the threads and open files of this process."""

from __future__ import annotations

import os
import threading
from contextlib import suppress

# Whatever is waited for comes in far less, also on a machine that does much else.
PATIENCE = 60.0


def files() -> dict[int, str]:
    """What this process has open."""
    found = {}
    for name in os.listdir("/dev/fd"):
        with suppress(OSError):  # the folder itself, which listing it opened
            found[int(name)] = os.readlink(f"/dev/fd/{name}")
    return found


def threads() -> list[str]:
    """The threads of workers."""
    return [thread.name for thread in threading.enumerate() if thread.name.startswith("pgq-")]
