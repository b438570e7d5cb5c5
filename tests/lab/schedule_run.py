"""The long form of test_schedules: `python tests/lab/schedule_run.py --seed 7`.

50 schedules through a simulated year; prints how many ticks were expected and how many made, and
stops with 1 if one was missing, doubled or not expected.
"""

from __future__ import annotations

import argparse
import os
import random
import sys
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from harness.oracles.schedule_simulation import Almanac, plans
from support.servers import Choice, install

if TYPE_CHECKING:
    from collections.abc import Sequence


def main(argv: Sequence[str] | None = None) -> int:
    told = argparse.ArgumentParser(prog="almanac_run", description=__doc__)
    told.add_argument("--seed", type=int, default=random.SystemRandom().randrange(10**6))
    told.add_argument("--days", type=int, default=365)
    told.add_argument("--schedules", type=int, default=50)
    told.add_argument("--begin", type=int, default=2027, help="the year")
    told.add_argument("--pg", help="the server, as for pytest")
    options = told.parse_args(argv)
    server = Choice.of(options.pg, os.environ).start()
    try:
        print(f"{server.label}\nseed {options.seed}", flush=True)
        with server.database(prefix="a_year") as name:
            dsn = server.dsn(name, server.owner)
            install(dsn)
            begin = datetime(options.begin, 1, 1, tzinfo=UTC)
            schedules = plans(options.schedules)
            ledger = Almanac(dsn, schedules, begin, options.seed).play(options.days)
    finally:
        server.drop_role(server.owner)
        server.close()
    print(f"schedules {len(schedules)}, {ledger}")
    for fault, ticks in ledger.faults.items():
        for name, tick in ticks[:10]:
            print(f"  {fault}: {name} at {tick}")
    return int(any(ledger.faults.values()))


if __name__ == "__main__":
    sys.exit(main())
