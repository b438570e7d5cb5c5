"""Runs a router and its shards as temporary servers, for the demo and the benchmark."""

from __future__ import annotations

import secrets
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import psycopg
from psycopg import sql

from .._local_server._launcher import Cluster, NoServer, installations
from .._schema import _install
from ._admin import add_shard, install

HOST = "127.0.0.1"
# Every local user can reach a loopback port, so TCP connections require a password.
_HBA = f"local all all trust\nhost all all {HOST}/32 scram-sha-256\n"
_EXTENSION_FOLDERS = ("lib", "lib/postgresql")


@dataclass(frozen=True, repr=False)
class LocalCluster:
    """The superuser's URIs of the router and of each shard, and the servers in that order."""

    dsn: str
    shards: list[str]
    servers: list[Cluster]


def find_plproxy() -> Path:
    """Return the programs of a PostgreSQL installation that has PL/Proxy."""
    for each in installations():
        if any(any((each.bindir.parent / lib).glob("plproxy.*")) for lib in _EXTENSION_FOLDERS):
            return each.bindir
    raise NoServer(
        "no PostgreSQL installation with PL/Proxy was found",
        hint="On Debian, install the package postgresql-VERSION-plproxy.",
    )


def start_cluster(cleanup: ExitStack, shards: int, *, fsync: bool) -> LocalCluster:
    """Start the servers on loopback ports. `cleanup` stops them and removes their data."""
    bindir, password = find_plproxy(), secrets.token_hex(12)

    def uri(server: Cluster) -> str:
        return f"postgresql://postgres:{password}@{HOST}:{server.port}/postgres"

    def start(port: int) -> Cluster:
        settings = {"listen_addresses": HOST, "port": port, "fsync": fsync}
        server = cleanup.enter_context(Cluster(bindir, settings, hba=_HBA))
        with psycopg.connect(server.uri) as conn:
            conn.execute(sql.SQL("alter role postgres password {}").format(password))
        return server

    with ThreadPoolExecutor() as executor:
        servers = list(executor.map(start, _free_ports(1 + shards)))
    dsn, *shard_dsns = map(uri, servers)
    with psycopg.connect(dsn) as conn:
        # Otherwise a client that gives up on a frozen shard leaves its session on the router.
        conn.execute("alter database postgres set client_connection_check_interval = '2s'")
    for number, shard_dsn in enumerate(shard_dsns):
        _install.migrate(shard_dsn, shard=number)
        (add_shard if number else install)(dsn, shard_dsn)
    return LocalCluster(dsn, shard_dsns, servers)


def _free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        probes = [stack.enter_context(socket.create_server((HOST, 0))) for _ in range(count)]
        return [probe.getsockname()[1] for probe in probes]
