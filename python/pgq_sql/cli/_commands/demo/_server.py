"""Selects or starts the server that the demo runs on."""

import os
import shlex
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path

import psycopg

from ...._local_server._launcher import LIBPQ_VARIABLES, Cluster, postgres_variables
from ...._schema import _install
from ...._schema._releases import BASE
from ....errors import PgqError
from ....router._local import start_cluster
from ..._connection import connection_hint
from ..._output.messages import FAILED, UNREACHABLE, fail, format_error, is_unreachable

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
    with _without_postgres_variables(), ExitStack() as cleanup:
        cluster = cleanup.enter_context(Cluster(data=data))
        with _kept([cluster], cleanup) if keep else nullcontext():
            yield _started(cluster.uri, [cluster])


@contextmanager
def demo_cluster(keep: bool) -> Iterator[DemoServer]:
    """Start a router and its shards, which `keep` leaves running if the demo succeeds."""
    with _without_postgres_variables(), ExitStack() as cleanup:
        cluster = start_cluster(cleanup, SHARDS, fsync=False)
        with _kept(cluster.servers, cleanup) if keep else nullcontext():
            yield _started(cluster.dsn, cluster.servers)


@contextmanager
def _kept(servers: list[Cluster], cleanup: ExitStack) -> Iterator[None]:
    """Stop the servers only if the block raises. They also outlast a closed terminal."""
    for server in servers:
        server.detach()
    yield
    cleanup.pop_all()


def install_schema(server: DemoServer) -> bool:
    """Install or upgrade the schema, and return whether it is new."""
    try:
        with connection_hint(server.dsn):
            return _install.migrate(server.dsn).start == BASE
    except (PgqError, psycopg.Error) as error:
        if server.dsn not in ("", os.environ.get("PGQ_DSN")):
            raise
        # The user may have set the variables for other work, and expect a temporary server.
        names = " and ".join(name for name in ("PGQ_DSN", *LIBPQ_VARIABLES) if os.environ.get(name))
        fail(
            f"{format_error(error).rstrip('.;')}. To use a temporary server, unset {names}.",
            UNREACHABLE if is_unreachable(error) else FAILED,
        )


@contextmanager
def _without_postgres_variables() -> Iterator[None]:
    """Hide the settings for another server, such as PGOPTIONS, from the demo's connections."""
    kept = ("PGPASSWORD", "PGPASSFILE")  # The server of --data may ask for a password.
    hidden = {name: os.environ.pop(name) for name in postgres_variables() if name not in kept}
    try:
        yield
    finally:
        os.environ.update(hidden)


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
