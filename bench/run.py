"""Run benchmarks, and update docs/performance.md and the README."""

from __future__ import annotations

import argparse
import os
import platform
import re
import sys
import time
import traceback
from importlib.metadata import version
from pathlib import Path

from bench.harness import cpu_time, node, task_queues
from bench.harness.contenders import pgmq_file
from bench.harness.server import ROOT, Server
from bench.report import page, results, tables
from bench.scenarios import SCENARIOS, steps

QUICK_SCALE = 0.05


def environment(server: Server, rounds: int) -> str:
    """Describe the hardware, the server and the versions."""
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    settings = server.about()
    synced = {peer.name for peer in task_queues.PEERS if peer.synced_redis}
    versions = {
        "PostgreSQL": settings.pop("server_version"),
        "Python": platform.python_version(),
        **{name: version(name) for name in ("pgq_sql", "psycopg", "pgqueuer")},
        "pgmq": pgmq_file("VERSION").strip(),
        **{
            name: found for name, found in task_queues.peer_versions().items() if name not in synced
        },
        **({"DBOS": found} if (found := steps.dbos_version()) else {}),
        **({"Node.js": found, **node.PACKAGES} if (found := node.version()) else {}),
    }
    return (
        f"Measured on {time.strftime('%Y-%m-%d')} with {len(os.sched_getaffinity(0))} CPUs"
        f" ({model[1] if model else platform.machine()}) and {memory:.0f} GiB of memory."
        f" Rounds: {rounds}. Versions: {', '.join(map(' '.join, versions.items()))}."
        f" Settings: {', '.join(map(' '.join, settings.items()))}."
    )


def main() -> int:
    """Run the selected scenarios and return the number that failed."""
    names = [scenario.name for scenario in SCENARIOS]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--only",
        action="extend",
        nargs="+",
        choices=names,
        metavar="SCENARIO",
        help=", ".join(each.name + "*" * each.long for each in SCENARIOS),
    )
    parser.add_argument("--long", action="store_true", help="include the scenarios marked *")
    parser.add_argument("--repeat", type=int, default=3, help="number of rounds (default: 3)")
    parser.add_argument("--quick", action="store_true", help="one short round, into build/bench")
    options = parser.parse_args()
    if options.repeat < 1:
        parser.error(f"--repeat must be at least 1, not {options.repeat}")
    root, scale, repeat = ROOT, 1.0, options.repeat
    if options.quick:
        root, scale, repeat = ROOT / "build/bench", QUICK_SCALE, 1
    chosen = options.only or [each.name for each in SCENARIOS if options.long or not each.long]
    failed = []
    run_start = time.monotonic()
    with Server.temporary() as server:
        about = environment(server, repeat)
        print(about, tables.OUTPUT_HEADER, sep="\n")
        for scenario in (each for each in SCENARIOS if each.name in chosen):
            start, ticks = time.monotonic(), cpu_time.machine_ticks()
            try:
                rounds = [scenario.measure(server, scale) for _ in range(repeat)]
                rounds = [{name: round(each[name], 3) for name in sorted(each)} for each in rounds]
                steal = cpu_time.percentage_since(ticks, "steal")
                result = results.Result(environment=about, rounds=rounds, steal=steal)
                lines = list(map(tables.output_line, results.comparisons({scenario.name: result})))
            except Exception:
                failed.append(scenario.name)
                traceback.print_exc()
                continue
            results.save(root, scenario.name, result)
            print(*lines, sep="\n", flush=True)
            took = f"{time.monotonic() - start:.0f} s, with {result['steal']}% steal time"
            print(f"{scenario.name} took {took}", file=sys.stderr)
    page.write(root)
    print(f"updated {root / 'docs/performance.md'}")
    print(f"the run took {(time.monotonic() - run_start) / 60:.1f} minutes")
    if failed:
        print(f"failed, and not updated: {' '.join(failed)}")
    return len(failed)


if __name__ == "__main__":
    sys.exit(main())
