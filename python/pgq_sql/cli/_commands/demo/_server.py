"""Selects or starts the server that the demo runs on."""

import os
import shlex
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from ...._db._launcher import LIBPQ_VARIABLES, Cluster
from ....router._local import start_cluster

SHARDS = 3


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
        yield _started(cluster.uri, [cluster])
        if keep:
            cleanup.pop_all()


@contextmanager
def demo_cluster(keep: bool) -> Iterator[DemoServer]:
    """Start a router and its shards, which `keep` leaves running if the demo succeeds."""
    with ExitStack() as cleanup:
        cluster = start_cluster(cleanup, SHARDS, fsync=False)
        yield _started(cluster.dsn, cluster.servers)
        if keep:
            cleanup.pop_all()


def _started(dsn: str, servers: list[Cluster]) -> DemoServer:
    return DemoServer(
        dsn,
        started=True,
        psql="psql" if shutil.which("psql") else shlex.quote(str(servers[0].bindir / "psql")),
        # A directory may be removed only after its server has exited.
        stop="; ".join(
            f"kill -INT {server.pid}; while kill -0 {server.pid} 2>/dev/null;"
            f" do sleep 0.1; done; rm -r {shlex.quote(str(server.directory))}"
            for server in servers
        ),
    )
