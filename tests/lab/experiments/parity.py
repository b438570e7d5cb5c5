"""Runs one program in threads, coroutines and child processes, and compares the results.

The program's scenarios use every method and field of a running job and of a batch, and every
exception that chooses an outcome. Others meet a timeout, a cancel, a lost lease or a shutdown. A
`Worker` and an `AsyncWorker` run them one at a time, each with and without `processes`. Except for
batches and shutdowns, each scenario runs as a plain handler, and as a sync and an async task with
middleware and a lifespan.

The scenarios with transactions run again with each stricter isolation level as the default of the
database. As plain handlers, they also get the level from the role, the connection string and a
pool. Steps, batches and the application's own connections also use `SET TRANSACTION`.

The experiment compares states, attempts, results, progress, errors, steps, written rows, log
records and the workers' reports. Of a traceback, it compares the first line and the scenario's
frames. It also checks the values that each scenario expects. Workers may differ only in how they
stop a handler, in their number of lifespans, and in the cleanup that a killed child omits.
"""

from concurrent.futures import ThreadPoolExecutor
from itertools import product

from harness.parity.comparison import differences, run_all, unexpected
from harness.parity.runs import cases
from harness.parity.scenarios import SCENARIOS, transactions
from harness.parity.setups import KINDS, LEVEL_SOURCES, LEVELS, Setup
from lab.environment import describe, open_server
from lab.records import Outcome
from support.postgres.servers import install

SUMMARY = """
In {scenarios} scenarios with {cases, each run in four workers} cases, workers may differ only in
[how they stop a handler](howto/workers.md#cancelled-jobs), in their number of lifespans, and in the
cleanup that a killed child omits.
"""
COMPARISONS_AT_A_TIME = 2


def add_options(add):
    add("--scenarios", nargs="+", choices=SCENARIOS, metavar="NAME", help="default: all")
    add("--setup", default="", help="a part of the names of set-ups, such as 'tasks, serializable'")


def comparisons(scenarios):
    """Yield each set-up with the scenarios that one worker runs in it."""
    for typed in (False, True):
        yield Setup(typed), [one for one in scenarios if not one.stops_worker]
    yield from ((Setup(), [one]) for one in scenarios if one.stops_worker)
    transactional = [one for one in scenarios if one.function.func in vars(transactions).values()]
    yield Setup(level_source="pool"), transactional
    for level, source in product(LEVELS[1:], LEVEL_SOURCES):
        yield Setup(False, level, source), transactional
    for level in LEVELS[1:]:
        yield Setup(True, level), transactional


def run(options):
    chosen = [SCENARIOS[name] for name in options.scenarios or SCENARIOS]
    plan = [
        (setup, scenarios)
        for setup, scenarios in comparisons(chosen)
        if options.setup in str(setup) and any(cases(setup, scenarios))
    ]
    figures = {
        "scenarios": len(chosen),
        "workers": len(KINDS) * len(plan),
        "cases, each run in four workers": sum(len(list(cases(*one))) for one in plan),
    }
    different, wrong = [], []
    with open_server(options.pg) as server, server.database(prefix="lab") as template:
        install(server.dsn(template, server.owner))
        with ThreadPoolExecutor(COMPARISONS_AT_A_TIME) as pool:
            all_results = pool.map(lambda one: run_all(server, template, *one), plan)
        for (setup, scenarios), results in zip(plan, all_results, strict=True):
            different += [f"{setup}: {one}" for one in differences(results)]
            wrong += [f"{setup}: {one}" for one in unexpected(results, setup, scenarios)]
        violations = {
            "differences that the manual does not describe": len(different),
            "unexpected results": len(wrong),
        }
        return Outcome(describe(server), figures, violations, different + wrong)
