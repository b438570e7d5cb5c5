"""An application's workload: pgbench's TPC-B-like script at a fixed rate."""

from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from bench.harness.pgbench import command, stop
from bench.harness.server import Connection, Server, wait_until

SCRIPT = "tpcb-like"
RATE = 200
"""Transactions per second."""
CLIENTS = 4
SCALE = 4
"""pgbench's scale factor. The tables fit in the default shared_buffers."""
SESSIONS = "pg_stat_activity where application_name = 'pgbench'"


@dataclass(frozen=True)
class Workload:
    """A running pgbench, the folder of its log, and the process ids of its sessions."""

    process: subprocess.Popen[str]
    folder: Path
    sessions: list[int]

    def finish(self) -> list[tuple[float, float]]:
        """End pgbench. Return each transaction's intended start in Unix time, and its seconds."""
        stop(self.process, SCRIPT)
        [log] = self.folder.glob("pgbench_log.*")
        transactions = []
        for fields in map(str.split, log.read_text().splitlines()):
            # With --rate, the logged duration runs from the intended start.
            seconds, end = int(fields[2]) / 1e6, int(fields[4]) + int(fields[5]) / 1e6
            transactions.append((end - seconds, seconds))
        return transactions


def create_tables(database: Server) -> None:
    """Create and fill pgbench's tables."""
    subprocess.run(command(database, f"-i -q -s {SCALE}"), check=True, capture_output=True)


@contextmanager
def workload(database: Server, conn: Connection, seed: int) -> Iterator[Workload]:
    """Start pgbench. The seed determines its transactions and their times."""
    options = f"-b {SCRIPT} -n -l -M prepared -T 3600 -c {CLIENTS} -R {RATE} --random-seed {seed}"
    with (
        tempfile.TemporaryDirectory() as folder,
        subprocess.Popen(
            command(database, options),
            cwd=folder,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as process,
    ):
        try:
            wait_until(conn, f"select count(*) = {CLIENTS} from {SESSIONS}")
            sessions = [pid for (pid,) in conn.execute(f"select pid from {SESSIONS}".encode())]
            yield Workload(process, Path(folder), sessions)
        finally:
            process.kill()
