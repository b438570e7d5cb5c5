"""Runs workers at a fixed rate, and compares the rise of sizes, memory and latency with limits.

A producer enqueues 20 typed tasks a second, in one transaction. Three `pgq worker` programs run
them with the roles and options of the production guide. Two run throughout, one with threads and
one with four child processes. The third, also with children, runs for 20 seconds every two minutes,
and ends by SIGKILL and SIGTERM in turn. Of the jobs, 5% fail once and 1% let a lease expire.
Another 1.6% die and run `on_failure`: at once, at `max_attempts`, or at `max_crashes`.
After the last sample, 12 more jobs exceed their timeout once. The logs of the two permanent workers
must name each stopped or repeated attempt.

The queue's clock advances a day in each minute. Retries and history have their defaults. Dead jobs
would stay until an operator deletes them, so `keep_dead` is 7 days. Because of the fast clock, a
lease lasts 15 real seconds, and workers sweep every 20 real seconds. Autovacuum has its defaults
and runs in real time. The workload has no groups, dedup keys, trees or steps, so their tables stay
empty.

The latencies are not a benchmark. On the fast clock, claims run maintenance more often, and each
transaction of the producer commits late, so some jobs wait about a second. Unless the run simulates
delays, `synchronous_commit` is off, so that other programs' disk writes do not determine the
latencies.

The producer's transaction also notifies a plain LISTEN loop. A job's *extra wait* is the start of
its first attempt minus the time at which that loop received the notification. It has no limit here,
because of the fast clock.

The experiment takes a sample every 10 seconds and writes it to `build/soak`. A figure levels off if
it rises by no more than this from the middle third of the run to the last:

| Figure | Compared | Allowed rise |
|---|---|---|
| Size of each table and each index | Maximum | 25% plus 64 kB |
| Rows of each table | Maximum | 20% plus 100 rows |
| Private memory of each permanent worker, and of the largest child | Maximum | 2 MB |
| Median and 95th percentile of the time from enqueue to start | Lower quartile | 45% |

A figure that grows steadily from zero rises by 50%. Tables and indexes fill for about 15 minutes,
which must fit in the first third of the run. The limit on memory applies to each process. A machine
that loses a quarter of its speed raises the latencies by 33%, which their limit allows. Run nothing
else on it.

The workers run with glibc's `MALLOC_MMAP_THRESHOLD_` at 1 MB. Without it, a threaded worker grows
in occasional steps of 2 MB: Python reallocates its table of interned strings, and glibc keeps the
freed table in the arena of the thread that allocated it.
"""

import re
import statistics
import time
from collections import Counter
from collections.abc import Callable
from typing import NamedTuple

from matplotlib.figure import Figure

from bench.harness.delays import Delays
from harness import claim_paths
from harness.load import attempts
from harness.load.control_loop import summarize
from harness.load.soak import CLOCK_SPEED, Soak
from harness.load.soak_app import DYING
from lab.environment import describe, installed_database, private_server
from lab.records import Figures, Outcome
from support.postgres.servers import ROOT

SUMMARY = """
{jobs} jobs ran in {days on the queue's clock} days of an accelerated clock, with the default
retries and history, and without groups, dedup keys, trees or steps. In the middle and the last
third of the run, the tables took {all tables, middle and last third}, and a threaded worker
{memory (threads), middle and last third}. The latency's median was
{latency (median), middle and last third}, and its 95th percentile
{latency (95th percentile), middle and last third}. The machine's median load average was
{median load average of the machine}. The workers set glibc's `MALLOC_MMAP_THRESHOLD_` to 1 MB;
without it, a threaded worker grows in occasional steps of 2 MB.
"""
ALONE = True
DELAYS = True
MINUTES = 60
PROMISES = (1, 5)
CLAIM_PATHS = ("plain",)
LABELLED_LINES = 6


class Measure(NamedTuple):
    """A kind of sampled figure, and the rise that still counts as level."""

    title: str
    unit: str
    per_unit: float
    summarize: Callable
    factor: float
    margin: float

    def allows(self, middle: float, last: float) -> bool:
        return last <= middle * self.factor + self.margin


def lower_quartile(values):
    """Other load on the machine delays some samples, but a slower queue delays them all."""
    return sorted(values)[len(values) // 4]


MEASURES = {
    "tables": Measure("table sizes", "MB", 1e6, max, 1.25, 64 * 1024),
    "indexes": Measure("index sizes", "MB", 1e6, max, 1.25, 64 * 1024),
    "rows": Measure("row counts", "rows", 1, max, 1.2, 100),
    "memory": Measure("memory sizes of workers", "MB", 1e6, max, 1, 2e6),
    "latency": Measure("latencies", "ms", 1e-3, lower_quartile, 1.45, 0),
}


def run(options):
    folder = ROOT / "build" / "soak" / time.strftime("%Y%m%d-%H%M%S")
    folder.mkdir(parents=True)
    print(f"samples and logs: {folder}", flush=True)
    with (
        private_server(options.pg, Delays.of(options)) as private,
        installed_database(private.server) as dsn,
    ):
        if not Delays.of(options):
            private.node.set("alter system set synchronous_commit = off")
        claim_paths.observe(dsn)
        soak = Soak(private.server, dsn, folder)
        soak.run(options.seed, options.minutes * 60)
        leases = claim_paths.leases(dsn)
        server = describe(private.server)
    audit = soak.log_audit()
    details = audit.unnamed()
    violations = job_violations(soak) | {attempts.UNNAMED: len(details)}
    for kind, measure in MEASURES.items():
        rises = rising(soak.samples, kind)
        violations[f"{measure.title} that did not level off"] = len(rises)
        details += [f"{kind}, {name}: {rise}" for name, rise in rises.items()]
    figure = plot(soak.samples)
    figure.savefig(folder / "soak.png")
    figures = job_figures(soak) | {"handlers stopped": len(audit.stopped)}
    figures |= sampled_figures(soak.samples)
    figures |= {f"extra wait: {name}": n for name, n in summarize(soak.extra_waits()).items()}
    return Outcome(server, figures, violations, details, figure, leases)


def job_figures(soak):
    return {
        "jobs": len(soak.behaviours),
        "attempts that raised a retryable error": soak.events["failed"].total(),
        "leases left to expire": soak.events["abandoned"].total(),
        "jobs that died and ran `on_failure`": len(soak.events["followed up"]),
        "scheduled runs": soak.events["ticked"].total(),
        "workers stopped or killed": soak.temporary_workers,
        "most worker reports stored at once": max(series(soak.samples, "rows")["worker_report"]),
    }


def job_violations(soak):
    dying = {number for number, behaviour in enumerate(soak.behaviours) if behaviour in DYING}
    healthy = set(range(len(soak.behaviours))) - dying
    followed_up = soak.events["followed up"].keys()
    return {
        "jobs that should have succeeded and did not": len(
            healthy - (soak.events["succeeded"].keys() - followed_up)
        ),
        "jobs that should have run `on_failure` and did not": len(dying - followed_up),
        "jobs left in the queue": soak.jobs_left,
    }


def sampled_figures(samples):
    last = samples[-1]
    figures = {
        "days on the queue's clock": round(last["seconds"] * CLOCK_SPEED / 86400),
        "tables and indexes sampled": len(last["tables"]) + len(last["indexes"]),
        "median load average of the machine": round(
            statistics.median(sample["load average"] for sample in samples), 1
        ),
    }
    for kind in ("tables", "indexes"):
        totals = [sum(sample[kind].values()) for sample in samples]
        figures[f"all {kind}, middle and last third"] = format_thirds(totals, MEASURES[kind])
    for kind in ("memory", "latency"):
        for name, values in series(samples, kind).items():
            label = f"{kind} ({name}), middle and last third"
            figures[label] = format_thirds(values, MEASURES[kind])
    return figures


def series(samples, kind):
    return {name: [sample[kind].get(name, 0) for sample in samples] for name in samples[-1][kind]}


def thirds(values, measure):
    """Summarizes the middle third of the values, and the last."""
    third = len(values) // 3
    return measure.summarize(values[-2 * third : -third]), measure.summarize(values[-third:])


def format_thirds(values, measure):
    middle, last = (value / measure.per_unit for value in thirds(values, measure))
    return f"{middle:.2f} and {last:.2f} {measure.unit}"


def rising(samples, kind):
    """Describes, by name, the figures of a kind that do not level off."""
    measure, found = MEASURES[kind], {}
    for name, values in series(samples, kind).items():
        if not measure.allows(*thirds(values, measure)):
            found[name] = format_thirds(values, measure)
    return found


def exceeded_limits(figures: Figures) -> list[str]:
    measure, found = MEASURES["latency"], []
    for name in ("median", "95th percentile"):
        middle, _, last, _ = str(figures[f"latency ({name}), middle and last third"]).split()
        if not measure.allows(float(middle) * measure.per_unit, float(last) * measure.per_unit):
            rise, limit = float(last) / float(middle) - 1, measure.factor - 1
            found.append(f"the {name} of the latency rose by {rise:.0%} (limit: {limit:.0%})")
    return found


def add_up_partitions(values):
    totals = Counter()
    for name, value in values.items():
        totals[re.sub(r"(?<=_)\d+", "*", name)] += value
    return totals


def plot(samples):
    figure = Figure(figsize=(9, 10), layout="constrained")
    minutes = [sample["seconds"] / 60 for sample in samples]
    panels = figure.subplots(len(MEASURES), 1, sharex=True)
    for axes, (kind, measure) in zip(panels, MEASURES.items(), strict=True):
        lines = series([{kind: add_up_partitions(sample[kind])} for sample in samples], kind)
        for rank, (name, values) in enumerate(sorted(lines.items(), key=lambda x: -max(x[1]))):
            style = {"label": name} if rank < LABELLED_LINES else {"color": "#bbbbbb", "zorder": 1}
            axes.plot(minutes, [value / measure.per_unit for value in values], linewidth=1, **style)
        axes.set_ylim(bottom=0)
        axes.set_title(measure.title, loc="left", fontsize="medium")
        axes.set_ylabel(measure.unit)
        axes.legend(frameon=False, fontsize="small", loc="upper left", bbox_to_anchor=(1, 1))
        axes.spines[["top", "right"]].set_visible(False)
    panels[-1].set_xlabel("minutes, or days on the queue's clock")
    return figure
