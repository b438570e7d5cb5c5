"""The long form of test_cron: `python tests/lab/cron_run.py --seed 7 --cases 20000`.

Draws cron expressions, zones and instants, and compares `next_runs` with cronsim and croniter.
Prints how often they agree, and what each difference comes from; stops with 1 at a fault.
"""

from __future__ import annotations

import argparse
import os
import random
import sys
from typing import TYPE_CHECKING

import psycopg

from harness.oracles.cron import OTHERS, compare, drawn
from support.servers import Choice, install

if TYPE_CHECKING:
    from collections.abc import Sequence


def main(argv: Sequence[str] | None = None) -> int:
    told = argparse.ArgumentParser(prog="cron_run", description=__doc__)
    told.add_argument("--seed", type=int, default=random.SystemRandom().randrange(10**6))
    told.add_argument("--cases", type=int, default=20_000)
    told.add_argument("--pg", help="the server, as for pytest")
    options = told.parse_args(argv)
    server = Choice.of(options.pg, os.environ).start()
    try:
        print(f"{server.label}\nseed {options.seed}, {options.cases} cases", flush=True)
        with server.database(prefix="c_cron") as name:
            dsn = server.dsn(name, server.owner)
            install(dsn)
            with psycopg.connect(dsn, autocommit=True) as conn:
                found = compare(conn, drawn(options.seed, options.cases))
    finally:
        server.drop_role(server.owner)
        server.close()
    for other, (_, rules) in OTHERS.items():
        print(f"{other}: {found.same[other]} the same")
        for rule in rules:
            print(f"  {found.explained[other, rule.name]} {rule.name}: {rule.why}")
    print(f"faults: {len(found.faults)}", *found.faults[:20], sep="\n  ")
    return int(bool(found.faults))


if __name__ == "__main__":
    sys.exit(main())
