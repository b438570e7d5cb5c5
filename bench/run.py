"""Run benchmarks and update docs/performance.md."""

from __future__ import annotations

import argparse
import os
import shlex
import sys
import time
import traceback
from datetime import UTC, datetime

from bench.harness.result import Result, Run, path
from bench.harness.scenario import Scenario, Size
from bench.harness.server import ROOT, Server
from bench.report import medians
from bench.report.page import LABELS, MEDIANS, PAGE, write
from bench.report.plot import plot_time_series
from bench.scenarios import SCENARIOS, TIME_SERIES

RESULTS = ROOT / "bench" / "results"


def main() -> int:
    """Run the selected scenarios and return the number that failed."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", action="append", default=[], help="select by part of the name")
    parser.add_argument("--long", action="store_true", help="include the ten-minute scenarios")
    parser.add_argument("--missing", action="store_true", help="skip those in bench/results")
    parser.add_argument("--repeat", type=int, default=3, help="number of rounds")
    parser.add_argument("--seconds", type=int, default=5, help="default duration of a run")
    parser.add_argument("--quick", action="store_true", help="short runs; docs are not updated")
    parser.add_argument("--list", action="store_true", help="list the scenarios and exit")
    options = parser.parse_args()
    if options.list:
        for scenario in SCENARIOS:
            print(f"{scenario.name}{' (long)' if scenario.long else ''}")
        return 0
    folder, published, page = RESULTS, MEDIANS, PAGE
    size, repeat = Size(options.seconds), options.repeat
    if options.quick:
        folder = RESULTS / "quick"
        published, page = folder / MEDIANS.name, folder / PAGE.name
        size, repeat = Size(seconds=1, scale=0.1), 1
    chosen = [
        scenario
        for scenario in SCENARIOS
        if (any(part in scenario.name for part in options.only))
        or (not options.only and (options.long or not scenario.long))
    ]
    if options.missing:
        chosen = [one for one in chosen if not path(folder, one.name).exists()]
    if not chosen:
        parser.error("no scenario selected; see --list")
    command = f'make bench ARGS="{shlex.join(sys.argv[1:])}"' if sys.argv[1:] else "make bench"
    failed: list[str] = []
    with Server.temporary() as server:
        environment = {
            "schema release": max(ROOT.glob("migrations/releases/[0-9]*")).name,
            "CPUs": str(len(os.sched_getaffinity(0))),
            **server.about(),
        }
        for index, scenario in enumerate(chosen, 1):
            began = time.monotonic()
            print(f"[{index}/{len(chosen)}] {scenario.name}", flush=True)
            try:
                runs = measure(server, scenario, size, min(repeat, scenario.repeat or repeat))
            except Exception:
                failed.append(scenario.name)
                traceback.print_exc()
                continue
            date = datetime.now(UTC).strftime("%Y-%m-%d %H:%M UTC")
            result = Result(scenario.name, date, command, environment, runs)
            result.save(folder)
            medians.update(published, scenario, result)
            write(published, page)
            if scenario in TIME_SERIES:
                plot_time_series(result, path(folder, scenario.name).with_suffix(".png"))
            print(describe(scenario, result))
            print(f"  took {time.monotonic() - began:.0f} s; updated {page}\n", flush=True)
    if failed:
        print(f"failed: {'; '.join(failed)}")
    return len(failed)


def measure(server: Server, scenario: Scenario, size: Size, repeat: int) -> dict[str, list[Run]]:
    """Run all rounds and return the runs by contender."""
    runs: dict[str, list[Run]] = {}
    for number in range(repeat):
        for contender, run in scenario.round(server, size, number).items():
            runs.setdefault(contender, []).append(run)
        print(f"  round {number + 1} of {repeat} is done", flush=True)
    return runs


def describe(scenario: Scenario, result: Result) -> str:
    """Return the medians and the status of each target, for the terminal."""
    lines = [f"  {scenario.about}."]
    for contender, row in medians.summarize(scenario, result)["rows"].items():
        values = "; ".join(f"{LABELS[figure]} {value}" for figure, value in row.items())
        lines.append(f"  {contender}: {values}")
    for target in scenario.targets:
        if not target.measured(result):
            continue
        name = f"{target.contender} / {target.against}" if target.against else target.contender
        bound = f"{'at most' if target.at_most else 'at least'} {target.bound:g}"
        status = "met" if target.reached(result) else "MISSED"
        value = f"{LABELS[target.figure]} {target.value(result):.2f}"
        lines.append(f"  {name}: {value}; target {bound}: {status}")
    return "\n".join(lines)


if __name__ == "__main__":
    sys.exit(main())
