"""The rows of docs/performance.md and the README. Other rows appear only in a run's output."""

from __future__ import annotations

from dataclasses import dataclass, replace

from bench.report.results import Comparison
from bench.scenarios import commands, distance, fleet, payloads, task_options, tasks


@dataclass(frozen=True)
class Line:
    """A line of a table: the rows of a scenario that measure the same work."""

    label: str
    scenario: str
    work: str
    baseline: str = ""
    """What the line is compared with, if that is not another queue."""

    def select(self, rows: list[Comparison]) -> list[Comparison]:
        """Return the line's rows."""
        return [r for r in rows if (r.scenario.name, r.row.work) == (self.scenario, self.work)]


Measured = dict[Line, list[Comparison]]
"""The lines of a table that have stored values."""


def measured(lines: list[Line], rows: list[Comparison]) -> Measured:
    """Return the rows of each line that has any."""
    return {line: found for line in lines if (found := line.select(rows))}


ENQUEUE = Line("Enqueue 1 job", "enqueue", "enqueue")
QUEUED_JOB = Line("Queued job", "disk", "disk per queued job")

HEADLINES = [
    Line("Throughput of a backlog", "commands", commands.RATE),
    Line("The same with a log filter and JSON", "commands", commands.JSON_RATE),
    Line(f"Pick-up latency at {commands.LOW_RATE} jobs/s", "commands", commands.LATENCY),
    Line("Worker memory", "commands", commands.MEMORY),
    Line("Remote server, 200 at best", distance.BACKLOG.name, distance.BACKLOG.label),
]
"""The README's table."""

CONTESTS = [
    replace(ENQUEUE, label="an enqueue in SQL is faster"),
    replace(QUEUED_JOB, label="a job needs less disk space"),
    Line("many idle workers cost the server less", "fleet", fleet.work(fleet.LIGHT, 16, fleet.CPU)),
]
"""The README's sentence on other libraries. A clause appears only if a library is ahead."""

TABLES = {
    "commands": [Line(figure, "commands", figure) for figure in commands.UNITS],
    "command_ratios": [
        Line("Default settings", "commands", commands.NEAR_LIMIT.work, commands.ALONE),
        Line("4 processes", "commands", commands.AGAINST_CELERY[0].work, "Celery"),
        Line("4 processes, filter and JSON", "commands", commands.AGAINST_CELERY[1].work, "Celery"),
    ],
    "distance": [Line(case.label, case.name, case.label) for case in distance.CASES],
    "remote_settings": [
        Line(f"Backlog with {name}", distance.BACKLOG.name, name, "the defaults")
        for name in (variant.library.name for variant in distance.BACKLOG.variants)
    ],
    "tasks": [
        Line("Empty a backlog of no-op tasks", "task-worker", "no-op tasks"),
        Line("Empty a backlog, task options", "task-worker", "no-op tasks, task options"),
        Line("Enqueue one task", "task-enqueue", "enqueue of a task"),
        Line("Enqueue one task, task options", "task-enqueue", "enqueue of a task, task options"),
        *(
            Line(f"Under load: {work}", "task-latency", f"{tasks.OFFERED}: {work}")
            for work in ("achieved rate", "latency p50", "latency p99", "CPU time per job")
        ),
    ],
    "options": [
        Line("Warm connection", "task-options", task_options.WARM),
        Line("New connection", "task-options", task_options.NEW),
    ],
    "payloads": [Line(work, "payloads", work) for work in payloads.WORKS],
    "pgmq": [
        Line("Enqueue, claim and ack 1 job", "life-1", "enqueue, claim and ack of 1"),
        Line("Enqueue, claim and ack 100 jobs", "life-100", "enqueue, claim and ack of 100"),
        ENQUEUE,
        Line("Enqueue 1 job with a dedup key", "enqueue", "enqueue with a dedup key"),
        Line("Enqueue 100 jobs", "enqueue-many", "enqueue_many of 100"),
        Line(
            "Claim and ack 1 job, default settings",
            "claim-1",
            "claim and ack of 1 with default settings",
        ),
        Line(
            "Claim and ack 100 jobs, default settings",
            "claim-100",
            "claim and ack of 100 with default settings",
        ),
        Line("Claim and ack 1 job", "claim-1", "claim and ack of 1"),
        Line("Claim and ack 100 jobs", "claim-100", "claim and ack of 100"),
        Line("Claim and ack 1 job, with history", "history-1", "claim and ack of 1 with history"),
        Line(
            "Claim and ack 100 jobs, with history",
            "history-100",
            "claim and ack of 100 with history",
        ),
    ],
    "libraries": [
        Line("No-op jobs, `Worker`", "worker", "Worker, no-op jobs"),
        Line("No-op jobs, `AsyncWorker`", "worker", "AsyncWorker, no-op jobs"),
        Line("No-op batches, 1 worker", "batch", "no-op batch handlers with history, 1 worker"),
        Line("No-op batches, 3 workers", "batch", "no-op batch handlers with history"),
        Line("Pick-up latency, `Worker`", "pickup", "Worker, pick-up latency"),
        Line("Pick-up latency, `AsyncWorker`", "pickup", "AsyncWorker, pick-up latency"),
        Line("Enqueue 1,000 jobs in one call", "client", "Client.enqueue_many of 1,000"),
    ],
    "groups": [
        Line(
            "10,000 groups", "groups", "claim and ack of 10 in 10,000 groups, 1 client", "no groups"
        ),
        Line(
            "10,000 groups, round robin",
            "round-robin",
            "round robin: claim and ack of 10 in 10,000 groups",
            "10,000 groups, default order",
        ),
        Line(
            "10,000 groups, each with a rate",
            "group-rate",
            "claim and ack of 10 in 10,000 groups with a rate",
            "10,000 groups, no rate",
        ),
        Line(
            "New group behind 100,000 throttled jobs",
            "held-group",
            "fifo: start behind 100,000 throttled jobs",
            "an empty queue",
        ),
        Line(
            "New group behind 100,000 ready jobs, round robin",
            "fairness",
            "round robin: start of a new group",
            "1,000 ready jobs",
        ),
    ],
    "snapshot": [
        Line(
            label,
            "snapshot",
            f"rate kept under a held snapshot, {name}",
            "no snapshot",
        )
        for name, label in {
            "plain": "Plain queue",
            "rate_limit": "With `rate_limit`",
            "max_running": "With `max_running`",
            "rates of ten groups": "Ten groups, each with a rate",
            "ten reused dedup keys": "Ten reused dedup keys",
        }.items()
    ],
    "disk": [
        QUEUED_JOB,
        Line(
            "Finished job, held snapshot",
            "disk",
            "disk per finished job under a held snapshot",
        ),
        Line("WAL of a job's life", "wal", "WAL of enqueue, claim and ack of 100"),
    ],
}
"""The tables by their placeholder in page.txt. In each, all lines have a baseline or none has."""

PLOTS = ("commands", "tasks", "pgmq", "libraries")
"""The tables that are also plotted."""
