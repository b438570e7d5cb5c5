"""Stops a temporary server if the process that started it ends without doing so.

A signal handler would replace that of the application, and could not act on SIGKILL. Instead, a
shell reads from a pipe, which the operating system closes however the process ends.
"""

from __future__ import annotations

import os
import subprocess
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

# The outer shell exits at once, so the application does not find an unknown child process. A
# background command does not inherit the standard input, hence descriptor 3.
_SCRIPT = """
trap '' HUP INT TERM
exec 3<&0
{
  read -r cancelled <&3 && exit
  "$1" -D "$2" --wait --mode=fast stop
  command -p rm -rf "$3"
} &
"""


def start_watchdog(bindir: Path, data: Path, directory: Path, **user: Any) -> Callable[[], None]:
    """When this process ends, stop the server of `data` and remove `directory`.

    Returns a function that cancels this. `user` has the `subprocess` arguments that switch to the
    server's account. A forked child inherits the pipe, so the server also runs until that ends.
    """
    if os.name == "nt":  # Windows has no such shell.
        return lambda: None
    reader, writer = os.pipe()
    try:
        subprocess.run(  # noqa: S603
            ["/bin/sh", "-c", _SCRIPT, "pgq-watchdog", bindir / "pg_ctl", data, directory],
            cwd="/",
            stdin=reader,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,  # A signal to the caller's process group must not reach it.
            check=True,
            **user,
        )
    finally:
        os.close(reader)

    def cancel() -> None:
        with suppress(BrokenPipeError):  # The shell has been killed.
            os.write(writer, b"\n")
        os.close(writer)

    return cancel
