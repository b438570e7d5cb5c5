"""Selects or starts the server that the demo runs on."""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from ..._db._launcher import LIBPQ_VARIABLES, Cluster


@dataclass(frozen=True)
class DemoServer:
    """A server, with the shell commands that connect to it and stop it."""

    dsn: str
    started: bool
    psql: str = "psql"
    stop: str = ""


@contextmanager
def demo_server(dsn: str, data: Path | None, keep: bool) -> Iterator[DemoServer]:
    """Use the caller's server or start one, which `keep` leaves running if the demo succeeds."""
    if dsn or any(os.environ.get(name) for name in LIBPQ_VARIABLES):
        yield DemoServer(dsn, started=False)
        return
    with ExitStack() as cleanup:
        cluster = cleanup.enter_context(Cluster(data=data))
        yield DemoServer(
            cluster.uri,
            started=True,
            psql="psql" if shutil.which("psql") else shlex.quote(str(cluster.bindir / "psql")),
            # The directory may be removed only after the server has exited.
            stop=f"kill -INT {cluster.pid}; while kill -0 {cluster.pid} 2>/dev/null;"
            f" do sleep 0.1; done; rm -r {shlex.quote(str(cluster.directory))}",
        )
        if keep:
            cleanup.pop_all()
