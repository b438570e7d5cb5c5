"""The memory of `pgq export` and `pgq import` for a small and a large queue."""

from __future__ import annotations

import subprocess
import sys
import tempfile
from typing import IO

from bench.harness.contenders import enqueue_many, our_schema
from bench.harness.scenario import Round, Row, Scenario
from bench.harness.server import Server

SMALL, LARGE = 10_000, 1_000_000
BATCH = 500

# A child's ru_maxrss would include the memory that this process had at the fork.
PGQ = """
import atexit, pathlib, sys
from pgq_sql.cli import main
atexit.register(lambda: print(pathlib.Path("/proc/self/status").read_text(), file=sys.stderr))
main()
"""


def measure(server: Server, scale: float) -> Round:
    """Return the peak resident MiB of each command at each size."""
    result = {}
    for size in (SMALL, LARGE):
        with (
            server.database(our_schema()) as source,
            server.database(our_schema()) as target,
            source.connect() as conn,
            tempfile.NamedTemporaryFile() as file,
        ):
            for _ in range(max(1, round(size * scale / BATCH))):
                conn.execute(enqueue_many(BATCH).script.encode())
            result[f"export of {size:,}"] = _peak_mib(source, ["export"], file)
            result[f"import of {size:,}"] = _peak_mib(target, ["import", file.name])
    return result


def _peak_mib(
    database: Server, arguments: list[str], output: IO[bytes] | int = subprocess.DEVNULL
) -> float:
    command = [sys.executable, "-c", PGQ, *arguments, "--dsn", database.dsn]
    done = subprocess.run(command, stdout=output, stderr=subprocess.PIPE, text=True, check=True)
    return int(done.stderr.partition("VmHWM:")[2].split()[0]) / 1024


SCENARIOS = [
    Scenario(
        "transfer",
        measure,
        [
            Row(
                f"memory of pgq {name}, {LARGE:,} jobs",
                f"{name} of {LARGE:,}",
                f"{name} of {SMALL:,}",
            )
            for name in ("export", "import")
        ],
        unit="MiB",
        lower_is_better=True,
        long=True,
    )
]
