"""Compare the scenarios `steady` and `steady-8` of the working tree with Git revisions.

Each revision runs its own `Worker` and schema on its own server. They take turns in short slices,
with jobs at the same times, so that noise affects them alike. The result is the median ratio of the
slices; above 1 the working tree is slower.
"""

from __future__ import annotations

import argparse
import tempfile
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from statistics import median

from bench.harness.baseline import extract_package
from bench.harness.scenario import Round, shuffled
from bench.harness.server import Server
from bench.harness.task_queues import OURS, TaskLibrary
from bench.scenarios import steady

SLICE_SECONDS = {5: 1.6, 50: 0.5, 200: 0.5}
"""The duration of a slice for each rate, in jobs per second."""


def compare(others: list[TaskLibrary], workers: int, slices: int) -> None:
    """Measure one scenario and print a row for each figure."""
    print(f"{f'workers: {workers}':12} {'ms':>7}", *(f"{one.name:>10}" for one in others))
    sizes = {rate: round(rate * seconds) for rate, seconds in SLICE_SECONDS.items()}
    jobs = slices * sum(sizes.values())
    with ExitStack() as stack:
        queues = {}
        for one in (OURS, *others):
            server = stack.enter_context(Server.temporary())
            queues[one] = steady.start(stack, server, one, workers, jobs, steady.WARM_UP_SECONDS)
        first = steady.FIRST_MEASURED
        for rate, seconds in SLICE_SECONDS.items():
            results: list[dict[TaskLibrary, Round]] = []
            for _ in range(slices):
                times = steady.random_times(sizes[rate], seconds)
                order = shuffled(queues)
                results.append(
                    {it: steady.figures_at(rate, queues[it], first, times) for it in order}
                )
                first += len(times)
            _print_rows(results, others)


def _print_rows(results: list[dict[TaskLibrary, Round]], others: list[TaskLibrary]) -> None:
    for figure in results[0][OURS]:
        value = median(each[OURS][figure] for each in results)
        ratios = [
            median(each[OURS][figure] / each[it][figure] for each in results) for it in others
        ]
        print(f"{figure:12} {value:7.2f}", *(f"{ratio:10.2f}" for ratio in ratios), flush=True)


def main() -> None:
    """Run from the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revisions", nargs="+", help="Git revisions to compare with")
    parser.add_argument("--workers", type=int, nargs="+", default=[1, 8])
    parser.add_argument("--slices", type=int, default=21, help="per revision and rate")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        others = []
        for revision in options.revisions:
            root = Path(tempfile.mkdtemp(dir=folder))
            extract_package(root, revision)
            others.append(replace(OURS, name=revision, root=root))
        for workers in options.workers:
            compare(others, workers, options.slices)


if __name__ == "__main__":
    main()
