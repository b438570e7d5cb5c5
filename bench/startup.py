"""Compare the run time of `pgq stats` with that of `python -c 'import psycopg'`."""

from __future__ import annotations

import argparse
import os
import resource
import subprocess
import sys
import time
from pathlib import Path
from statistics import median

from pgq_sql._local_server._launcher import Cluster

PGQ = str(Path(sys.executable).with_name("pgq"))
COMMANDS = {"import psycopg": (sys.executable, "-c", "import psycopg"), "pgq stats": (PGQ, "stats")}


def _cpu_time() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(command: tuple[str, ...], dsn: str) -> tuple[float, float]:
    """Run a command, and return its elapsed time and its CPU time in seconds."""
    # An installed package has cached bytecode.
    environment = os.environ | {"PGQ_DSN": dsn, "PYTHONDONTWRITEBYTECODE": ""}
    started, cpu = time.perf_counter(), _cpu_time()
    subprocess.run(command, env=environment, stdout=subprocess.DEVNULL, check=True)
    return time.perf_counter() - started, _cpu_time() - cpu


def main() -> None:
    """Run the commands alternately, and print the medians and their ratios."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=20, help="runs of each command")
    runs = parser.parse_args().runs
    with Cluster() as server:
        for command in ((PGQ, "migrate"), (PGQ, "create", "mails"), *COMMANDS.values()):
            measure(command, server.uri)
        rounds = [[measure(one, server.uri) for one in COMMANDS.values()] for _ in range(runs)]
    print(f"{'':16}{'elapsed':>10}{'CPU':>10}")
    medians = []
    for name, samples in zip(COMMANDS, zip(*rounds, strict=True), strict=True):
        elapsed, cpu = map(median, zip(*samples, strict=True))
        medians.append((elapsed, cpu))
        print(f"{name:16}{elapsed * 1000:7.0f} ms{cpu * 1000:7.0f} ms")
    print(
        f"{'ratio':16}" + "".join(f"{new / old:10.2f}" for old, new in zip(*medians, strict=True))
    )


if __name__ == "__main__":
    main()
