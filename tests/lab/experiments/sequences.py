"""Compares random call sequences with a reference model.

Three sessions perform generated calls: enqueue, claim, heartbeat, settle with a current or a stale
token, cancel, suspend, resume, promote, redrive, replay, restore, begin, savepoint, commit, roll
back, and termination before a commit. Every result, and the state visible after every call, must
match a small Python model, in which a job never changes its id. At the end, every job that is
neither dead nor cancelled must finish.

Further runs use queues with groups, dependencies, limits or suspects, and the other functions that
claim. Those with groups, dependencies, named limits or suspects have one open transaction at a
time, and omit suspend, resume, promote, redrive, replay and restore. Under named limits, jobs have
costs, and the sessions also change, pause and resume the limits.
"""

import time
from collections import Counter
from itertools import count

from harness import claim_paths
from harness.oracles.state_machine import play, runs_by_kind
from harness.races.interleaving import staged
from lab.environment import describe, installed_database, open_server
from lab.records import Outcome
from support.fixtures import dbname_of

SUMMARY = """
The result of each of {calls} calls, and the state after it, must match the model.
"""
MINUTES = 5
PROMISES = (1, 2, 3, 4, 5, 6, 7, 10)
CLAIM_PATHS = tuple(claim_paths.PATHS)


def add_options(add):
    add(
        "--runs",
        type=int,
        default=50,
        help="sequences per seed on the plain queue (default: %(default)s)",
    )


def run(options):
    with open_server(options.pg) as server:
        return run_on(server, options.seed, options.runs, options.minutes * 60)


def run_on(server, first_seed, runs_per_seed, seconds=0):
    """Tries successive seeds, at least one, until the time is up or the model disagrees."""
    deadline = time.monotonic() + seconds
    results, differences = Counter(), []
    with installed_database(server) as dsn, staged(server, dbname_of(dsn)) as stage:
        claim_paths.observe(stage.dsn)
        for seed in count(first_seed):
            try:
                results += play(stage, seed, runs_per_seed)
            except AssertionError as error:
                notes = getattr(error, "__notes__", [])
                differences.append("\n".join([f"seed {seed}: {error}", *notes]))
            if differences or time.monotonic() > deadline:
                break
        leases = claim_paths.leases(stage.dsn)
    figures = {
        "runs": sum(runs_by_kind(runs_per_seed).values()) * (seed - first_seed + 1),
        "calls": results.total(),
        "distinct pairs of function and outcome": len(results),
    }
    violations = {"differences from the model": len(differences)}
    return Outcome(describe(server), figures, violations, differences, leases=leases)
