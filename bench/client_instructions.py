"""Compare the instructions that Python executes per job in the working tree and in Git revisions.

Each package runs harness/instructions_main.py under callgrind, on its own schema. A workload's
count is the difference between a long and a short run, which leaves out a worker's start and stop.
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from bench.compare import TREE, schema_script
from bench.harness import instructions_main
from bench.harness.baseline import extract_package
from bench.harness.instructions_main import MARKER, RUNS, WORKLOADS
from bench.harness.server import ROOT, Server

CALLGRIND = f"-q --tool=callgrind --instr-atstart=no --dump-before={MARKER} --combine-dumps=yes"


def count(server: Server, revision: str) -> dict[str, float]:
    """Return the instructions per job of each workload."""
    with (
        tempfile.TemporaryDirectory() as folder,
        server.database(schema_script(revision).decode()) as database,
    ):
        package = ROOT / "python" if revision == TREE else extract_package(Path(folder), revision)
        # Compiling the modules under Valgrind would take longer than the workloads.
        subprocess.run([sys.executable, "-m", "compileall", "-q", package], check=True)
        output = Path(folder) / "callgrind.out"
        program = [sys.executable, "-P", instructions_main.__file__, database.dsn]
        subprocess.run(
            ["valgrind", *CALLGRIND.split(), f"--callgrind-out-file={output}", *program],
            env=os.environ | {"PYTHONPATH": str(package), "PYTHONHASHSEED": "0"},
            check=True,
        )
        totals = re.findall(r"^totals: (\d+)", output.read_text(), re.MULTILINE)
    # Every other dump has the instructions between two runs.
    runs = [(name, jobs) for jobs in RUNS for name in WORKLOADS]
    counts = dict(zip(runs, map(int, totals[1::2]), strict=True))
    _, short, long = RUNS
    return {name: (counts[name, long] - counts[name, short]) / (long - short) for name in WORKLOADS}


def main() -> None:
    """Run from the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revisions", nargs="*", help="Git revisions with package 0.4 or later")
    revisions = parser.parse_args().revisions
    if not shutil.which("valgrind"):
        raise SystemExit("valgrind is not installed")
    print("Thousands of instructions per job\n")
    print(f"| Revision | {' | '.join(WORKLOADS)} |")
    print("|---|" + "---:|" * len(WORKLOADS))
    with Server.temporary() as server:
        for revision in (*revisions, TREE):
            cells = (f"{one / 1000:,.1f}" for one in count(server, revision).values())
            print(f"| {revision} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
