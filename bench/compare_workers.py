"""Compare the no-op throughput of the working tree's workers with that of a Git revision.

Both packages run on the working tree's schema and take turns. The result is the median ratio of
the jobs per second; below 1 the working tree is slower.
"""

from __future__ import annotations

import argparse
import tempfile
from dataclasses import replace
from pathlib import Path
from statistics import median

from bench.harness.baseline import extract_package
from bench.harness.server import Server
from bench.harness.workers import WORKERS
from bench.scenarios.libraries import jobs_per_second


def main() -> None:
    """Run from the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revision", help="Git revision to compare with")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--jobs", type=int, default=30_000, help="per round, a multiple of 1,000")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, Server.temporary() as server:
        path = extract_package(Path(folder), options.revision)
        print(f"PostgreSQL {server.about()['server_version']}")
        for new in WORKERS:
            pair = [new, replace(new, path=path)]
            rounds = [jobs_per_second(server, pair, options.jobs) for _ in range(options.rounds)]
            ratios = [rates[pair[0]] / rates[pair[1]] for rates in rounds]
            print(f"{new.name:12} {median(ratios):.3f} ({min(ratios):.2f} to {max(ratios):.2f})")


if __name__ == "__main__":
    main()
