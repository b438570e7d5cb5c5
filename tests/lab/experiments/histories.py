"""Checks the histories of random concurrent transactions.

Many sessions enqueue, claim, settle, cancel, suspend, reprioritize, redrive, replay, restore,
resume failed pipelines and roll back at random. Some sessions are killed, and some runs inject
pauses into the engine's race windows. Each session records its calls, their results and their
times, and checkers verify that history afterwards. Tests marked `lab` confirm that the checkers
detect faults injected into the engine.

Deadlocks are counted but are not violations: a producer that adds children to several running jobs
can deadlock with a batch ack of those jobs.
"""

import subprocess
import sys
import time
from collections import Counter
from contextlib import ExitStack, contextmanager
from itertools import cycle, islice

from harness import claim_paths
from harness.load import order, order_faults, stress, stress_faults
from lab.environment import describe, installed_database, open_server
from lab.records import Outcome, unexamined

SUMMARY = """
{jobs} jobs must keep their order, limits and dependencies, while {sessions killed} sessions are
killed or cancelled. Deadlocks are not violations: a producer that adds children to several running
jobs can deadlock with a batch ack of those jobs.
"""
MAY_BE_ZERO = ("deadlocks", "dependents restored", "cancelled jobs restored")
MINUTES = 10
PROMISES = (1, 2, 3, 4, 7, 11, 12, 13, 14)
CLAIM_PATHS = (
    "plain",
    "plain with dependencies",
    "groups with one slot",
    "groups with several slots",
    "ungrouped jobs in rounds",
    "round robin",
    "queue limits",
    "groups with dependencies",
)

KINDS = {"plain": (stress.Stress, stress.Plan), "order": (order.Order, order.Plan)}
MIN_RUNS = 2 * len(KINDS)
"""The runs that check order must use both values of `group_order`."""
ENOUGH_RUNS = 20
"""A plan may lack a fault, so a short experiment continues while a check has examined nothing."""
FAULTS = {
    **{name: ("plain", changes) for name, changes in stress_faults.FAULTS.items()},
    **{name: ("order", changes) for name, (_, changes) in order_faults.FAULTS.items()},
}
LABELS = {
    "lost": "jobs lost",
    "unexpected": "rolled-back jobs that ran",
    "duplicated": "jobs leased twice at once or finished twice",
    "after ack": "jobs that ran after their ack",
    "stranded": "ready jobs that no claim found",
    "out of order": "jobs that ran before an earlier job of their group",
    "group_limit": "groups that exceeded `group_limit`",
    "max_running": "queues that exceeded `max_running`",
    "rate_limit": "starts that exceeded `rate_limit`",
    "before child": "parents that ran before a child finished",
    "before dependency": "jobs that ran before a dependency finished",
    "after failed dependency": "jobs that ran although a dependency failed",
    "new id": "replayed jobs that did not keep their id",
}


def add_options(add):
    add("--kind", choices=KINDS, help="the kind of run (default: alternate)")
    add("--runs", type=int, help="maximum number of runs; each uses the next seed")
    add("--seconds", type=float, default=8, help="duration of each run (default: %(default)s)")
    add("--load", type=int, default=0, help="number of processes that compete for the CPU")
    add("--inject", choices=FAULTS, metavar="FAULT", help="a fault to inject: %(choices)s")


def is_partial(options):
    return bool(options.kind or options.inject or (options.runs or MIN_RUNS) < MIN_RUNS)


def run(options):
    deadline = time.monotonic() + options.minutes * 60
    only_kind, faults = FAULTS.get(options.inject, (options.kind, []))
    kinds = islice(cycle([only_kind] if only_kind else KINDS), options.runs)
    figures, violations, leases = Counter(runs=0), Counter(), Counter()
    with open_server(options.pg) as server, cpu_load(options.load):
        for seed, kind in enumerate(kinds, options.seed):
            counts, violations, run_leases = run_once(server, kind, seed, options.seconds, faults)
            figures.update(counts, runs=1)
            leases += run_leases
            needed = ENOUGH_RUNS if unexamined(figures, MAY_BE_ZERO) else MIN_RUNS
            is_over = figures["runs"] >= needed and time.monotonic() > deadline
            if violations.total() or is_over:
                break
        labelled = {label: violations[name] for name, label in LABELS.items()}
        if is_partial(options):
            # Some checks have examined nothing, so only those that found a violation are reported.
            figures = {label: figures[label] for label in ("runs", "jobs", "leases")}
            labelled = {label: count for label, count in labelled.items() if count}
        return Outcome(describe(server), dict(figures), labelled, leases=leases)


def run_once(server, kind, seed, seconds, faults=()):
    """Runs one random plan, prints its violations, and returns figures, violations and leases."""
    scenario_class, plan_class = KINDS[kind]
    print(f"  histories --kind {kind} --seed {seed} --seconds {seconds:g} --runs 1", flush=True)
    with installed_database(server) as dsn:
        claim_paths.observe(dsn)
        scenario = scenario_class(dsn, plan_class.from_seed(seed, seconds), *faults)
        violations = scenario.run()
        leases = claim_paths.leases(dsn)
    if any(violations.values()):
        print(f"  {scenario.plan}")
    for name, offenders in violations.items():
        for offender in sorted(offenders)[:5]:
            print(f"  {LABELS[name]}: {offender}", *scenario.events(offender), sep="\n    ")
    counts = Counter({name: len(ids) for name, ids in violations.items()})
    return scenario.figures(), counts, leases


@contextmanager
def cpu_load(processes):
    with ExitStack() as stack:
        for _ in range(processes):
            process = subprocess.Popen([sys.executable, "-c", "while True: pass"])
            stack.callback(process.wait)
            stack.callback(process.kill)
        yield
