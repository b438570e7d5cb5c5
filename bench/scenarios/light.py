"""Compares CPU time and latency at 5 jobs/s, with and without the recommended options.

The jobs and the figures are those of `steady`. At this rate, the cost of a job depends on what else
the host is doing, and on a library's periodic work. All contenders therefore run during the same
minute, each with one worker and its own server. That minute includes one sweep.
"""

from __future__ import annotations

import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from bench.harness.baseline import extract_old_package
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server
from bench.harness.task_queues import OURS, RECOMMENDED, TaskLibrary, TaskQueue
from bench.scenarios import steady

RATE = 5
SECONDS = 60
WARM_UP_SECONDS = 1
"""For each contender. They start in turn, and then wait together for their first sweeps."""


def measure(_server: Server, scale: float) -> Round:
    """Return each contender's CPU time per job and median latency."""
    seconds = SECONDS * scale
    times = steady.random_times(round(RATE * seconds), seconds)
    with ExitStack() as stack:
        libraries = shuffled([*steady.libraries(), RECOMMENDED, *_of_previous_release(stack)])
        queues = []
        for library in libraries:
            server = stack.enter_context(Server.temporary())
            queues.append(steady.start(stack, server, library, 1, len(times), WARM_UP_SECONDS))
        time.sleep(steady.WARM_UP_SECONDS * scale)

        def run(queue: TaskQueue) -> Round:
            # The gaps between jobs are the same for all, but their jobs do not arrive together.
            shift = seconds * queues.index(queue) / len(queues)
            offsets = sorted((each + shift) % seconds for each in times)
            return steady.figures_at(RATE, queue, steady.FIRST_MEASURED, offsets)

        with ThreadPoolExecutor(len(queues)) as pool:
            return {
                f"{library.name}, {figure}": value
                for library, figures in zip(libraries, pool.map(run, queues), strict=True)
                for figure, value in figures.items()
            }


def _of_previous_release(stack: ExitStack) -> list[TaskLibrary]:
    root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    extract_old_package(root, "0005")
    return [replace(one, name=f"{one.name} of 0.5", root=root) for one in (OURS, RECOMMENDED)]


ROWS = [
    *steady.rows([RATE]),
    *(
        Row(f"{label}: {work}", f"{ours}, {figure} at {RATE}", f"{other}, {figure} at {RATE}")
        for label, ours, others in (
            (f"recommended options, {RATE} jobs/s", RECOMMENDED.name, steady.PEERS),
            ("bare task against 0.5", OURS.name, [f"{OURS.name} of 0.5"]),
            ("recommended options against 0.5", RECOMMENDED.name, [f"{RECOMMENDED.name} of 0.5"]),
        )
        for figure, work in steady.FIGURES.items()
        for other in others
    ),
]

SCENARIOS = [Scenario("light", measure, ROWS, unit="ms", lower_is_better=True, long=True)]
