"""The benchmark server and its databases."""

from __future__ import annotations

import os
import secrets
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

import psycopg
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from bench.harness.cpu_time import parent
from bench.harness.delays import NO_DELAYS, Delays
from pgq_sql._local_server._launcher import Cluster, find_bindir

ROOT = Path(__file__).resolve().parents[2]
CONNECTIONS = 220
"""max_connections, for the largest fleet and 100 claiming sessions. Other settings are defaults."""

TIMEOUT = 120
"""Seconds to wait for a contender to make progress."""

Connection = psycopg.Connection[tuple[Any, ...]]


def server_microseconds(conn: Connection) -> float:
    """Return the CPU time that the connection's server process has used."""
    process = Path(f"/proc/{conn.info.backend_pid}")
    # The kernel adds a process's last time slice when that process goes to sleep.
    while "(running)" in (process / "status").read_text():
        time.sleep(0.001)
    return int((process / "schedstat").read_text().split()[0]) / 1000


def wait_until(conn: Connection, query: str, pause: float = 0.001) -> None:
    """Repeat a query until it returns true."""
    deadline = time.monotonic() + TIMEOUT
    while conn.execute(query.encode()).fetchone() != (True,):
        if time.monotonic() > deadline:
            raise RuntimeError(f"still false after {TIMEOUT} s: {query}")
        time.sleep(pause)


def temporary_cluster(settings: dict[str, str]) -> Cluster:
    """Start the newest available server, or that in PGQ_BENCH_BINDIR."""
    bindir = Path(os.environ.get("PGQ_BENCH_BINDIR") or find_bindir(newest=True))
    return Cluster(bindir, {"max_connections": CONNECTIONS, **settings})


@dataclass(frozen=True)
class Server:
    """A running server's superuser connection string and its directory of programs."""

    uri: str
    programs: Path
    name: str = "bench"
    """The database to connect to."""
    delays: Delays = NO_DELAYS

    @classmethod
    @contextmanager
    def temporary(cls, delays: Delays = NO_DELAYS, /, **settings: str) -> Iterator[Server]:
        """Start a temporary server."""
        with (
            temporary_cluster(delays.settings | settings) as cluster,
            cls(cluster.uri, cluster.bindir).behind_relay(delays) as server,
        ):
            yield server

    @contextmanager
    def behind_relay(self, delays: Delays) -> Iterator[Server]:
        """Yield the same server with delayed round trips."""
        options = conninfo_to_dict(self.uri)
        with delays.socket_directory(str(options["host"]), int(str(options["port"]))) as host:
            yield replace(self, uri=make_conninfo(self.uri, host=host), delays=delays)

    @property
    def dsn(self) -> str:
        """The database's URI, in a form that libpq, asyncpg and node-postgres all accept."""
        options = conninfo_to_dict(self.uri)
        options.pop("dbname", None)
        return f"postgresql:///{self.name}?{urlencode(options, quote_via=quote)}"

    def connect(self) -> Connection:
        """A new autocommit connection to the bench database."""
        return psycopg.connect(self.dsn, autocommit=True)

    def pid(self) -> int:
        """Return the id of the server's main process."""
        with self.connect() as conn:
            return parent(conn.info.backend_pid)

    def create(self, script: str) -> Server:
        """Create a database that lasts as long as the server, and run a psql script in it."""
        with ExitStack() as cleanup:
            new = replace(self, name=f"{self.name}_{secrets.token_hex(4)}")
            self._administer(f"create database {new.name}")
            cleanup.callback(new._drop)
            command = [str(self.programs / "psql"), "-Xq", "-v", "ON_ERROR_STOP=1", new.dsn]
            subprocess.run(command, input=script.encode(), check=True, stdout=subprocess.DEVNULL)
            cleanup.pop_all()
        return new

    @contextmanager
    def database(self, script: str) -> Iterator[Server]:
        """Create a temporary database and run a psql script in it."""
        new = self.create(script)
        try:
            yield new
        finally:
            new._drop()

    def _drop(self) -> None:
        self._administer(f"drop database {self.name} with (force)")

    def _administer(self, statement: str) -> None:
        with psycopg.connect(self.uri, autocommit=True) as admin:
            admin.execute(statement.encode())

    def about(self) -> dict[str, str]:
        """Return the server settings that affect the results."""
        with psycopg.connect(self.uri, autocommit=True) as conn:
            rows = conn.execute(
                "select name, current_setting(name) from pg_settings"
                " where name in ('server_version', 'shared_buffers', 'fsync', 'synchronous_commit',"
                " 'max_wal_size', 'autovacuum', 'max_connections') order by name"
            ).fetchall()
        return {str(name): str(value) for name, value in rows}
