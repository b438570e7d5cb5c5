"""Run benchmarks, and update docs/performance.md and the README."""

from __future__ import annotations

import argparse
import os
import platform
import re
import sys
import time
import traceback
from fnmatch import fnmatchcase
from importlib.metadata import version
from pathlib import Path

from bench.harness import cpu_time, node, task_queues
from bench.harness.contenders import pgmq_file
from bench.harness.delays import Delays
from bench.harness.server import ROOT, Server
from bench.report import page, results, tables
from bench.scenarios import GROUPS, SCENARIOS

QUICK_SCALE = 0.05


def environment(server: Server) -> results.Environment:
    """Describe the hardware, the server and the versions."""
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    settings = server.about()
    synced = {peer.name for peer in task_queues.PEERS if peer.synced_redis}
    versions = {
        "PostgreSQL": settings.pop("server_version"),
        "Python": platform.python_version(),
        **{name: version(name) for name in ("psycopg", "pgqueuer")},
        "pgmq": pgmq_file("VERSION").strip(),
        **{
            name: found for name, found in task_queues.peer_versions().items() if name not in synced
        },
        **({"Node.js": found, **node.PACKAGES} if (found := node.version()) else {}),
    }
    processor = model[1] if model else platform.machine()
    return results.Environment(
        date=time.strftime("%Y-%m-%d"),
        release=version("pgq_sql"),
        machine=f"{len(os.sched_getaffinity(0))} CPUs ({processor}) and {memory:.0f} GiB of memory",
        versions=", ".join(map(" ".join, versions.items())),
        settings=", ".join(map(" ".join, settings.items())),
    )


def matching(pattern: str) -> list[str]:
    """Return the names of the scenarios that an argument of --only selects."""
    if pattern in GROUPS:
        return GROUPS[pattern]
    if names := [each.name for each in SCENARIOS if fnmatchcase(each.name, pattern)]:
        return names
    raise argparse.ArgumentTypeError(f"no scenario matches {pattern!r}: see --help")


def parse_options() -> argparse.Namespace:
    """Parse the command line. The attribute `chosen` has the names of the scenarios to run."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--only",
        action="extend",
        nargs="+",
        type=matching,
        metavar="SCENARIO",
        help=f"groups ({', '.join(GROUPS)}), or names or shell patterns: "
        + ", ".join(each.name + "*" * each.long for each in SCENARIOS),
    )
    parser.add_argument("--long", action="store_true", help="include the scenarios marked *")
    parser.add_argument("--repeat", type=int, default=3, help="number of rounds (default: 3)")
    parser.add_argument("--quick", action="store_true", help="one short round, into build/bench")
    Delays.add_options(parser)
    options = parser.parse_args()
    if options.repeat < 1:
        parser.error(f"--repeat must be at least 1, not {options.repeat}")
    defaults = [each.name for each in SCENARIOS if options.long or not each.long]
    options.chosen = {name for names in options.only or [defaults] for name in names}
    fixed = options.chosen & {name for names in GROUPS.values() for name in names}
    if Delays.of(options) and fixed:
        parser.error(f"{min(fixed)} sets its own delays")
    return options


def main() -> int:
    """Run the selected scenarios and return the number that failed."""
    options = parse_options()
    delays = Delays.of(options)
    # The published page does not describe such runs.
    root = ROOT / "build/bench" if options.quick or delays else ROOT
    scale, repeat = (QUICK_SCALE, 1) if options.quick else (1.0, options.repeat)
    failed = []
    run_start = time.monotonic()
    with Server.temporary(delays) as server:
        about = environment(server)
        print(*about.values(), delays or "", tables.OUTPUT_HEADER, sep="\n")
        for scenario in (each for each in SCENARIOS if each.name in options.chosen):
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
            # A scenario with a single contender has no comparisons.
            print(*(lines or rounds), sep="\n", flush=True)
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
