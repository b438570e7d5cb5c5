"""The benchmark server: creates databases, runs pgbench and reads statistics."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

import psycopg
from psycopg.conninfo import make_conninfo

from pgq_sql._db._launcher import Cluster, find_bindir

ROOT = Path(__file__).resolve().parents[2]
CONNECTIONS = 120
"""max_connections, for 100 clients plus monitoring. All other settings keep their defaults."""

Connection = psycopg.Connection[tuple[object, ...]]


class Queue(Protocol):
    """The SQL that prepares a queue implementation for a run."""

    @property
    def setup(self) -> str:
        """The statements that create the queue."""
        ...

    @property
    def fill(self) -> str:
        """The statement that loads %s jobs."""
        ...

    @property
    def table(self) -> str:
        """The name of the job table."""
        ...


@dataclass(frozen=True)
class Counters:
    """Cumulative statistics of the server and the database."""

    wal_bytes: float
    wal_records: float
    wal_pages: float
    """Full-page images."""
    commits: float
    updates: float
    hot_updates: float


@dataclass(frozen=True)
class Pgbench:
    """The results of a pgbench run."""

    transactions: int
    seconds: float
    milliseconds: tuple[float, ...]
    """The mean latency of each statement in the script."""
    per_second: tuple[float, ...]
    """The transaction rate in each second."""


@dataclass(frozen=True)
class Server:
    """A running server's superuser URI and its directory of programs."""

    uri: str
    programs: Path
    name: str = "bench"
    """The database that is recreated for each run."""

    @classmethod
    @contextmanager
    def temporary(cls) -> Iterator[Server]:
        """Start a temporary server: the newest available, or that in PGQ_BENCH_BINDIR."""
        bindir = Path(os.environ.get("PGQ_BENCH_BINDIR") or find_bindir(newest=True))
        with Cluster(bindir, {"max_connections": CONNECTIONS}) as cluster:
            yield cls(cluster.uri, cluster.bindir)

    @property
    def dsn(self) -> str:
        """The connection string of the benchmark database."""
        return make_conninfo(self.uri, dbname=self.name)

    def connect(self) -> Connection:
        """A new autocommit connection to the bench database."""
        return psycopg.connect(self.dsn, autocommit=True)

    @contextmanager
    def fresh(self, contender: Queue, backlog: int = 0) -> Iterator[Connection]:
        """Recreate the database with the schema, the contender's queue and a backlog."""
        self._recreate()
        self._psql("-f", str(ROOT / "sql" / "pgq_sql.sql"))
        self._psql("-c", contender.setup)
        try:
            with self.connect() as conn:
                if backlog:
                    conn.execute((contender.fill % backlog).encode())
                yield conn
        finally:
            with psycopg.connect(self.uri, autocommit=True) as admin:
                admin.execute(f"drop database {self.name} with (force)".encode())

    def settle(self, conn: Connection, contender: Queue) -> None:
        """Analyze and checkpoint, so that every run starts under the same conditions."""
        conn.execute(f"vacuum analyze {contender.table}".encode())
        conn.execute("checkpoint")

    def pgbench(self, script: str, clients: int, seconds: float) -> Pgbench:
        """Run the script repeatedly in `clients` sessions."""
        with tempfile.NamedTemporaryFile("w", suffix=".sql") as file:
            file.write(script)
            file.flush()
            command = [str(self.programs / "pgbench"), "-n", "-r", "-P", "1", "-M", "prepared"]
            command += ["-f", file.name, "-T", str(max(1, round(seconds)))]
            command += ["-c", str(clients), "-j", str(min(clients, 2))]
            done = subprocess.run([*command, self.dsn], check=False, capture_output=True, text=True)
        count = re.search(r"actually processed: (\d+)", done.stdout)
        tps = re.search(r"tps = ([\d.]+)", done.stdout)
        if done.returncode or count is None or tps is None:
            raise RuntimeError(f"pgbench failed:\n{script}\n{done.stdout}{done.stderr}")
        statements = re.findall(r"^ +([\d.]+) +\d+ +[^\s\\]", done.stdout, re.MULTILINE)
        transactions = int(count[1])
        progress = re.findall(r"^progress: .* ([\d.]+) tps", done.stderr, re.MULTILINE)
        return Pgbench(
            transactions,
            transactions / float(tps[1]),
            tuple(map(float, statements)),
            tuple(map(float, progress)),
        )

    def counters(self, conn: Connection, contender: Queue) -> Counters:
        """Read the counters after pgbench's backends have exited and flushed their statistics."""
        while conn.execute(
            "select 1 from pg_stat_activity"
            " where datname = current_database() and application_name = 'pgbench'"
        ).fetchone():
            time.sleep(0.005)
        conn.execute("select pg_stat_force_next_flush()")
        row = conn.execute(
            "select wal_bytes, wal_records, wal_fpi, xact_commit, n_tup_upd, n_tup_hot_upd"
            " from pg_stat_wal, pg_stat_database, pg_stat_all_tables"
            " where datname = current_database() and relid = %s::regclass",
            [contender.table],
        ).fetchone()
        assert row is not None
        return Counters(*(float(str(value)) for value in row))

    def cpu_seconds(self, conn: Connection) -> float:
        """Return the CPU time of all backends that have exited, or 0 if it is unavailable.

        Other load on the machine affects CPU time much less than it affects throughput.
        """
        # A backend's time is counted only after the postmaster has reaped it.
        time.sleep(0.05)
        processes = Path("/proc")
        backend = processes / str(conn.info.backend_pid) / "stat"
        if not backend.exists():
            return 0
        postmaster = processes / backend.read_text().rpartition(")")[2].split()[1] / "stat"
        name, _, rest = postmaster.read_text().rpartition(")")
        if "postgres" not in name:
            return 0
        user, system = rest.split()[13:15]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")

    def about(self) -> dict[str, str]:
        """Return the server settings that affect the results."""
        with psycopg.connect(self.uri, autocommit=True) as conn:
            rows = conn.execute(
                "select name, current_setting(name) from pg_settings"
                " where name in ('server_version', 'shared_buffers', 'fsync', 'synchronous_commit',"
                " 'max_wal_size', 'autovacuum', 'max_connections') order by name"
            ).fetchall()
        return {str(name): str(value) for name, value in rows}

    def _recreate(self) -> None:
        with psycopg.connect(self.uri, autocommit=True) as admin:
            admin.execute(f"drop database if exists {self.name} with (force)".encode())
            admin.execute(f"create database {self.name}".encode())

    def _psql(self, *arguments: str) -> None:
        program = shutil.which("psql", path=self.programs)
        assert program is not None, self.programs
        command = [program, "-X", "-q", "-v", "ON_ERROR_STOP=1", *arguments]
        subprocess.run([*command, self.dsn], check=True, stdout=subprocess.DEVNULL)
