"""Compare the rates of default workers of typed tasks with those of a Git revision.

Each package runs on its own schema, and they take turns. The result is the median ratio of the jobs
per second; below 1 the working tree is slower. A rate limit is so high that it delays no job.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import median

from bench.compare import TREE, schema_script
from bench.harness.baseline import extract_package
from bench.harness.delays import Delays
from bench.harness.server import ROOT, Server

MAIN = ROOT / "bench/harness/backlog_main.py"


@dataclass(frozen=True)
class Load:
    """A backlog, and the worker that runs it."""

    runner: str
    queue: str = "plain"
    has_rate: bool = False
    job_seconds: float = 0
    round_trip_ms: float = 0
    jobs: int = 80_000
    seconds: float = 2


LOADS = {
    "threads": Load("threads"),
    "coroutines": Load("coroutines"),
    "children": Load("children"),
    "transactional-threads": Load("threads", "transactional", jobs=15_000),
    "transactional-coroutines": Load("coroutines", "transactional", jobs=15_000),
    "threads-80ms-away": Load("threads", round_trip_ms=80, jobs=40_000, seconds=4),
    "coroutines-80ms-away": Load("coroutines", round_trip_ms=80, jobs=60_000, seconds=4),
    "children-80ms-away": Load("children", round_trip_ms=80, jobs=40_000, seconds=4),
    "rate-threads": Load("threads", has_rate=True),
    "rate-coroutines": Load("coroutines", has_rate=True),
    "rate-children": Load("children", has_rate=True),
    "rate-20ms-jobs": Load("threads", has_rate=True, job_seconds=0.02, jobs=3000),
    "rate-20ms-jobs-10ms-away": Load("threads", "plain", True, 0.02, 10, jobs=3000),
    "rate-10ms-away": Load("threads", has_rate=True, round_trip_ms=10),
    "rate-80ms-away": Load("threads", has_rate=True, round_trip_ms=80, jobs=20_000, seconds=4),
}


def jobs_per_second(server: Server, revision: str, path: Path, load: Load) -> float:
    """Run the load in a new database, with the schema of a revision and its package at `path`."""
    with (
        server.database(schema_script(revision).decode()) as database,
        database.behind_relay(Delays(0, load.round_trip_ms)) as distant,
    ):
        argument = json.dumps({**asdict(load), "worker_dsn": distant.dsn})
        env = {**os.environ, "PGQ_DSN": database.dsn, "PYTHONPATH": str(path)}
        return float(subprocess.check_output([sys.executable, MAIN, argument], env=env))


def main() -> None:
    """Run from the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revision", help="Git revision to compare with")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--only", nargs="+", choices=LOADS, default=LOADS)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, Server.temporary() as server:
        old = extract_package(Path(folder), options.revision)
        turns = [(TREE, ROOT / "python"), (options.revision, old)]
        print(f"PostgreSQL {server.about()['server_version']}")
        for name in options.only:
            rounds = []
            for _ in range(options.rounds):
                turns.reverse()
                rounds.append({one[0]: jobs_per_second(server, *one, LOADS[name]) for one in turns})
            ratios = [rates[TREE] / rates[options.revision] for rates in rounds]
            new, before = (median(one[key] for one in rounds) for key in (TREE, options.revision))
            spread = f"({min(ratios):.2f} to {max(ratios):.2f})"
            print(f"{name:26} {new:6.0f} {before:6.0f} {median(ratios):.3f} {spread}", flush=True)


if __name__ == "__main__":
    main()
