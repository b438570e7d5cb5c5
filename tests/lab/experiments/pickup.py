"""Measures how much later than a plain LISTEN loop a worker with free slots starts a job.

The transaction that enqueues a measured job also notifies a control loop, which has its own
connection and a channel on which no worker listens. The job's *extra wait* is the first start of
its handler minus the time at which that loop received the notification.

Six patterns run at the same time on the real clock, each in its own database. The workers and the
control loops are threads of one process. Unless the run simulates delays, `synchronous_commit` is
off, so that other programs' disk writes do not determine the waits.

| Pattern | Measured jobs |
|---|---|
| Commit after a backlog | Are enqueued during a backlog, and committed 2 to 8 s after its end |
| Busy group | Have no group. Ten jobs a second arrive for a group whose first job keeps running |
| Delayed jobs | Are ready. Ten jobs a second arrive with a delay of 45 seconds |
| Eight workers | Arrive at random times, five a second on average, in a queue with eight workers |
| Queue created again | Arrive after the queue of a running worker is dropped and created again |
| Soak's jobs | Arrive and fail as in the soak. Others are committed after 2.5 to 5 s |

| Jobs | Limit of the extra wait | Reason |
|---|---|---|
| With a late commit | 2 s | They start about a second after the commit |
| All others | 2 s, and 0.5 s at the 99th percentile | A notification announces them |

Each series except that of the first jobs in a queue created again needs 100 measured jobs, so a
much shorter run fails.
"""

import math
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import NamedTuple

from bench.harness.delays import Delays
from harness.load.control_loop import percentile_99, summarize
from harness.load.pickup import Pickup
from harness.load.pickup_patterns import PATTERNS, Series
from lab.environment import describe, installed_databases, private_server
from lab.records import Outcome

SUMMARY = """
Each pattern of traffic has a limit. With eight workers, the 99th percentile of
{eight workers: jobs measured} jobs was {eight workers: 99th percentile}. For
{soak's jobs, late commit: jobs measured} jobs whose
[transaction stayed open](howto/transactions.md) for seconds, it was
{soak's jobs, late commit: 99th percentile}.
"""
ALONE = True
DELAYS = True
MINUTES = 2


class Limits(NamedTuple):
    """The extra waits, in seconds, that a series must stay below, and the jobs that it needs."""

    percentile_99: float = 0.5
    maximum: float = 2
    jobs: int = 100


LIMITS = dict.fromkeys(Series, Limits()) | {
    Series.AFTER_BACKLOG: Limits(math.inf),
    Series.LATE_IN_SOAK: Limits(math.inf),
    Series.FIRST_IN_NEW_QUEUE: Limits(jobs=1),
}


def run(options):
    with private_server(options.pg, Delays.of(options)) as private, ExitStack() as stack:
        if not Delays.of(options):
            private.node.set("alter system set synchronous_commit = off")
        dsns = stack.enter_context(installed_databases(private.server, len(PATTERNS)))
        runs = [
            stack.enter_context(Pickup(dsn, options.seed).prepared(pattern))
            for dsn, pattern in zip(dsns, PATTERNS, strict=True)
        ]
        # Starting workers use the CPU, which would delay the jobs of other patterns.
        for one in runs:
            one.wait_for_workers()
        with ThreadPoolExecutor(len(runs)) as threads:
            list(threads.map(lambda one: one.produce(options.minutes * 60), runs))
        server = describe(private.server)
    waits = {series: [w for one in runs for w in one.extra_waits(series)] for series in Series}
    figures = {
        f"{series}: {label}": value
        for series in Series
        for label, value in summarize(waits[series]).items()
    }
    found = failing_series(waits)
    violations = {label: len(names) for label, names in found.items()}
    violations["jobs that never started"] = sum(one.never_started() for one in runs)
    details = [f"{label}: {name}" for label, names in found.items() for name in names]
    return Outcome(server, figures, violations, details)


def failing_series(waits):
    """Returns the series that break each rule."""
    measured = {series: values for series, values in waits.items() if values}
    return {
        "series with too few jobs": [
            series for series, values in waits.items() if len(values) < LIMITS[series].jobs
        ],
        "series whose 99th percentile reached its limit": [
            series
            for series, values in measured.items()
            if percentile_99(values) >= LIMITS[series].percentile_99
        ],
        "series whose maximum reached its limit": [
            series for series, values in measured.items() if max(values) >= LIMITS[series].maximum
        ],
    }
