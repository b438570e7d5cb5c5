"""A temporary Redis server for the libraries that use one as their broker."""

from __future__ import annotations

import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.harness.delays import LOOPBACK, Delays
from bench.harness.server import TIMEOUT

PROGRAM = "redis-server"


@contextmanager
def temporary_redis(delays: Delays, *, synced: bool) -> Iterator[tuple[str, int]]:
    """Start Redis on a free loopback port, and yield its URL and PID.

    If `synced`, it syncs each write to disk before it answers. Other settings are the defaults.
    Only the delay of round trips applies, because Redis has no setting that delays a sync.
    """
    with socket.create_server((LOOPBACK, 0)) as probe:
        port = probe.getsockname()[1]
    with tempfile.TemporaryDirectory() as folder:
        log = Path(folder, "log")
        log.touch()
        options = ["--bind", LOOPBACK, "--port", str(port), "--dir", folder, "--logfile", str(log)]
        if synced:
            options += ["--appendonly", "yes", "--appendfsync", "always"]
        with subprocess.Popen([PROGRAM, *options]) as popen:
            try:
                # A connection would not show that this process is the one that has the port.
                deadline = time.monotonic() + TIMEOUT
                while "Ready to accept connections" not in log.read_text():
                    if popen.poll() is not None or time.monotonic() > deadline:
                        raise RuntimeError(f"{PROGRAM} did not start:\n{log.read_text()}")
                    time.sleep(0.01)
                with delays.loopback_port(port) as relayed:
                    yield f"redis://{LOOPBACK}:{relayed}/0", popen.pid
            finally:
                popen.kill()
