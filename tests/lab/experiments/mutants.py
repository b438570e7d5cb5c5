"""Removes safeguards from the SQL functions and expects a test to fail.

Each mutant changes one place that a pattern finds in the source: a lock, a lease condition, a clock
reading, the boundary of a limit, a required call or a privilege. The SQL tests, the race tests and
the random histories then run until one fails. A mutant that survives reveals a missing test, unless
it is listed in harness/mutation/equivalent.py.

With `--sample`, the seed selects that number of mutants, and the others are not tested.
"""

import json
import random
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from harness.mutation.equivalent import EQUIVALENT
from harness.mutation.mutations import DECLARED, KINDS, about, mutants
from harness.mutation.runner import PROCESSES, MutantRunner
from lab.environment import describe, installed_database, open_server
from lab.records import Outcome
from support.fixtures import dbname_of
from support.schema import pgtap
from support.targets import KILLERS

SUMMARY = """
The run selected {mutants selected} mutants. A test must detect each, except {equivalent mutants}
that are equivalent to the original.
"""
MAY_BE_ZERO = ("equivalent mutants",)
RECORDED_OPTIONS = ("sample",)


def add_options(add):
    add("--only", nargs="+", default=[], metavar="NAME", help="mutants, functions or kinds")
    add("--sample", type=int, metavar="N", help="select N mutants at random (default: all)")


def run(options):
    existing = list(mutants())
    selected = select(existing, options)
    tested = [mutant for mutant in selected if mutant.name not in EQUIVALENT]
    with open_server(options.pg) as server, installed_database(server) as dsn:
        with server.admin(dbname_of(dsn)) as admin:
            pgtap.load(admin)
        runner = MutantRunner(server, dbname_of(dsn))
        killers = find_killers(runner, tested, save=options.save)
        broken_test = runner.failing_without_mutant(set(killers.values()))
        description = describe(server)
    survivors = [f"{mutant.name}: {mutant.line}" for mutant in tested if mutant not in killers]
    detected = Counter(mutant.kind for mutant in killers)
    total = Counter(mutant.kind for mutant in tested)
    figures = {
        "mutants selected": f"{len(selected):,} of {len(existing):,}",
        "mutants tested": len(tested),
        "equivalent mutants": len(selected) - len(tested),
        **{f"detected: {about(k)}": f"{detected[k]} of {total[k]}" for k in KINDS if total[k]},
    }
    violations = {
        "surviving mutants": len(survivors),
        "tests that fail without a mutant": int(broken_test is not None),
    }
    return Outcome(description, figures, violations, [*survivors, broken_test or ""])


def select(existing, options):
    only = set(options.only)
    named = [m for m in existing if not only or only & {m.name, m.function, m.kind}]
    if not named:
        raise SystemExit(f"--only {' '.join(options.only)} matches no mutant")
    if options.sample is None:
        return named
    if not 1 <= options.sample <= len(named):
        raise SystemExit(f"--sample is {options.sample}, but must be from 1 to {len(named)}")
    return random.Random(options.seed).sample(named, options.sample)


def find_killers(runner, tested, *, save):
    """Returns the failing test for each detected mutant, updating KILLERS as results arrive."""
    names, found = {mutant.name for mutant in mutants()}, {}
    # The entries of mutants that no longer exist are dropped.
    known = {name: test for name, test in json.loads(KILLERS.read_text()).items() if name in names}
    with ThreadPoolExecutor(PROCESSES) as pool:
        results = pool.map(runner.killer, tested, [known.get(mutant.name) for mutant in tested])
        for mutant, killer in zip(tested, results, strict=True):
            print(f"  {mutant.name}: {killer or 'SURVIVED'}", flush=True)
            known.pop(mutant.name, None)
            if killer:
                found[mutant] = killer
                if mutant.kind not in DECLARED:
                    known[mutant.name] = killer
            if save:
                KILLERS.write_text(json.dumps(known, indent=1, sort_keys=True) + "\n")
    return found
