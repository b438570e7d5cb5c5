"""Measure an upgrade or a downgrade while producers, workers and readers are running."""

from __future__ import annotations

import argparse
import sys
from contextlib import ExitStack
from dataclasses import fields
from pathlib import Path

from bench.harness import migration
from bench.harness.delays import Delays
from bench.harness.migration import Plan
from bench.harness.server import Server


def main() -> int:
    """Return 1 if any run had a fault."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--downgrade", action="store_true", help="migrate to the previous release")
    parser.set_defaults(tool=Plan.tool)
    tools = parser.add_mutually_exclusive_group()
    for name, text in {
        "alembic": "use Alembic instead of pgq migrate",
        "script": "use the output of pgq sql",
    }.items():
        tools.add_argument(f"--{name}", dest="tool", action="store_const", const=name, help=text)
    parser.add_argument("--jobs", type=int, default=Plan.jobs, help="queued jobs")
    parser.add_argument("--history", type=int, default=Plan.history, help="history rows")
    parser.add_argument("--runs", type=int, default=3, help="migrations, each in a new database")
    parser.add_argument("--seconds", type=float, default=Plan.seconds, help="load before and after")
    parser.add_argument("--server", metavar="DSN", help="superuser DSN (default: temporary server)")
    Delays.add_options(parser)
    options = parser.parse_args()
    delays = Delays.of(options)
    if delays and options.server:
        parser.error("only the temporary server can simulate delays: omit --server")
    if min(options.jobs, options.history) < 0 or min(options.runs, options.seconds) < 1:
        parser.error("--jobs and --history must be at least 0, --runs and --seconds at least 1")
    plan = Plan(**{each.name: getattr(options, each.name) for each in fields(Plan)})
    passed = True
    with ExitStack() as stack:
        uri = options.server or stack.enter_context(Server.temporary(delays)).uri
        server = Server(uri, programs=Path())
        print(", ".join(f"{name} {setting}" for name, setting in server.about().items()))
        if delays:
            print(delays)
        for run in range(1, options.runs + 1):
            print(f"run {run}: {options.jobs:,} queued jobs, {options.history:,} history rows")
            passed &= not migration.run(server, plan)[migration.FAULTS]
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
