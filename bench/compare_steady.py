"""Compare the scenarios `steady` and `steady-8` of the working tree with Git revisions.

Each revision runs its own `Worker`, producer and schema on its own server. All revisions run at the
same time, so that a change in the machine's speed affects them alike. The result is the median
ratio of the slices, with its quartiles; above 1 the working tree is slower.
"""

from __future__ import annotations

import argparse
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import median, quantiles

import psycopg

from bench.harness import steady_load
from bench.harness.baseline import extract_package
from bench.harness.delays import Delays
from bench.harness.scenario import Round, shuffled
from bench.harness.server import Connection, Server
from bench.harness.task_queues import DEFAULT, TaskLibrary, TaskQueue

TREE = replace(DEFAULT, queue_settings="")
"""Its queue keeps no history, because the revisions may differ in the default."""
SLICE_SECONDS = {10: 3, 50: 2, 200: 1}
"""The duration of a slice for each rate, in jobs per second."""
SLICES = 4
"""The slices of each rate in a round."""
OFFSET = 0.05
"""Seconds between the revisions' copies of a job. Copies that arrived together would compete for
the CPUs, which would add the cost of one revision to the latency of the other."""
CALLS = (
    r"""select sum(calls)::bigint from pg_stat_statements where query ~ 'pgq_sql"?\."?\w+"?\('"""
)

Slice = dict[TaskLibrary, Round]


@dataclass(frozen=True)
class Contender:
    """A revision's running queue, and a connection to another database of its server."""

    queue: TaskQueue
    monitor: Connection

    def calls(self) -> int:
        """Return how many statements have called a function of pgq_sql, including the enqueues."""
        [(calls,)] = self.monitor.execute(CALLS)
        return int(calls)


def start(
    stack: ExitStack, library: TaskLibrary, workers: int, jobs: int, delays: Delays
) -> Contender:
    """Start a revision's server and workers, and warm them up."""
    server = stack.enter_context(
        Server.temporary(delays, shared_preload_libraries="pg_stat_statements")
    )
    monitor = stack.enter_context(psycopg.connect(server.uri, autocommit=True))
    monitor.execute("create extension pg_stat_statements")
    queue = steady_load.start(stack, server, library, workers, jobs, steady_load.WARM_UP_SECONDS)
    return Contender(queue, monitor)


def run_slice(contenders: list[Contender], rate: int, first: int) -> Slice:
    """Run the jobs of a slice, with numbers from `first`. The first contender gets each first."""
    times = steady_load.random_times(rate * SLICE_SECONDS[rate], SLICE_SECONDS[rate])

    def run(place: int, one: Contender) -> Round:
        calls = one.calls()
        figures = steady_load.figures_at(
            rate, one.queue, first, [t + place * OFFSET for t in times]
        )
        return {**figures, f"calls at {rate}": (one.calls() - calls) / len(times)}

    with ThreadPoolExecutor(len(contenders)) as pool:
        found = pool.map(run, range(len(contenders)), contenders)
        return {one.queue.library: each for one, each in zip(contenders, found, strict=True)}


def run_round(
    libraries: list[TaskLibrary], workers: int, rates: list[int], delays: Delays
) -> Iterator[tuple[int, Slice]]:
    """Start new servers and workers, and yield each slice with its rate."""
    jobs = SLICES * sum(rate * SLICE_SECONDS[rate] for rate in rates)
    with ExitStack() as stack:
        # The revisions also start together, so that their periodic work falls in the same slices.
        with ThreadPoolExecutor(len(libraries)) as pool:
            starting = [
                pool.submit(start, stack.enter_context(ExitStack()), one, workers, jobs, delays)
                for one in shuffled(libraries)
            ]
        contenders = [each.result() for each in starting]
        first = steady_load.FIRST_MEASURED
        for rate in rates:
            for _ in range(SLICES):
                yield rate, run_slice(contenders, rate, first)
                first += rate * SLICE_SECONDS[rate]
                contenders.append(contenders.pop(0))


def compare(
    others: list[TaskLibrary], workers: int, rates: list[int], rounds: int, delays: Delays
) -> None:
    """Measure one number of workers, and print a row for each figure and revision."""
    slices = defaultdict[int, list[Slice]](list)
    # Processes differ in speed by a few percent, so each round starts new ones.
    for _ in range(rounds):
        for rate, found in run_round([TREE, *others], workers, rates, delays):
            slices[rate].append(found)
    for results in slices.values():
        for figure in results[0][TREE]:
            ours = [each[TREE][figure] for each in results]
            for other in others:
                theirs = [each[other][figure] for each in results]
                low, ratio, high = quantiles(a / b for a, b in zip(ours, theirs, strict=True))
                print(
                    f"| {workers} | {figure} | {other.name} | {median(ours):.2f}"
                    f" | {median(theirs):.2f} | {ratio:.2f} | {low:.2f} to {high:.2f} |",
                    flush=True,
                )


def main() -> None:
    """Run from the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revisions", nargs="+", help="Git revisions to compare with")
    parser.add_argument("--workers", type=int, nargs="+", default=[1, 8])
    rates = list(SLICE_SECONDS)
    parser.add_argument("--rates", type=int, nargs="+", choices=rates, default=rates, help="jobs/s")
    parser.add_argument("--rounds", type=int, default=3, help=f"each has {SLICES} slices per rate")
    Delays.add_options(parser)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        others = []
        for revision in options.revisions:
            root = Path(tempfile.mkdtemp(dir=folder))
            extract_package(root, revision)
            others.append(replace(TREE, name=revision, root=root))
        print("CPU time and calls are per job. CPU time and median latency (p50) are in ms.\n")
        print("| Workers | Figure at jobs/s | Against | Working tree | Other | Ratio | Quartiles |")
        print("|---:|---|---|---:|---:|---:|---|")
        for workers in options.workers:
            compare(others, workers, options.rates, options.rounds, Delays.of(options))


if __name__ == "__main__":
    main()
