"""Runs the long and probabilistic tests: make lab ARGS='workers --minutes 10'.

Without a command, runs all tests and then every experiment. An experiment that passes replaces its
record in tests/lab/results and updates docs/reliability.md, unless it was given --no-save or an
option that changes its method. The exit status is 1 if a test fails, a violation is found or a
check examined nothing.
"""

import argparse
import logging
import random
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict, replace
from xml.etree import ElementTree

from bench.harness.delays import NO_DELAYS, Delays
from harness import claim_paths
from lab import page
from lab.experiments import EXPERIMENTS
from lab.other_load import OtherLoad, describe_load
from lab.records import Record, unexamined
from support.postgres.servers import ROOT

ALIASES = {"histories": ["stress"], "models": ["model"], "sequences": ["steps"]}
COMMON_OPTIONS = ("seed", "minutes", "pg", "save", "note", *asdict(NO_DELAYS))


def main(argv):
    if not argv:
        return max(main([command]) for command in ("tests", *runnable_experiments()))
    if argv[0] == "tests":
        return run_tests(argv[1:])
    options = build_parser().parse_args(argv)
    if options.name == "page":
        page.write()
        return 0
    return run_experiment(options)


def run_tests(arguments: list[str]) -> int:
    with tempfile.NamedTemporaryFile() as report:
        options = ["-m", "", "--no-reuse", "--numprocesses=auto", "--dist=loadfile"]
        pytest = [sys.executable, "-m", "pytest", *options, *arguments]
        if status := subprocess.call([*pytest, f"--junitxml={report.name}"], cwd=ROOT):
            return status
        cases = ElementTree.parse(report.name).iter("testcase")
    # pytest succeeds if it skips every test.
    if all(case.find("skipped") is not None for case in cases):
        print("FAILED: no test ran")
        return 1
    return 0


def runnable_experiments():
    for name, experiment in EXPERIMENTS.items():
        if missing := getattr(experiment, "missing_programs", list)():
            print(f"{name} is skipped. Not installed: {', '.join(missing)}", flush=True)
        else:
            yield name


def build_parser():
    parser = argparse.ArgumentParser(prog="lab", description=__doc__)
    commands = parser.add_subparsers(metavar="COMMAND", required=True)
    commands.add_parser("tests", help="Runs all tests without reuse. Takes pytest's arguments.")
    command = commands.add_parser("page", help="Generates docs/reliability.md from the records.")
    command.set_defaults(name="page")
    for name, experiment in EXPERIMENTS.items():
        summary = experiment.__doc__.splitlines()[0]
        command = commands.add_parser(name, aliases=ALIASES.get(name, []), help=summary)
        command.set_defaults(name=name, minutes=getattr(experiment, "MINUTES", None))
        add = command.add_argument
        add("--seed", type=int, default=random.randrange(10**6), help="default: random")
        add("--pg", help="the server, as for pytest")
        add("--no-save", dest="save", action="store_false", help="keep the recorded results")
        add("--note", default="", help="how this run differs from the stated method")
        if hasattr(experiment, "MINUTES"):
            add("--minutes", type=float, help="approximate duration (default: %(default)s)")
        if getattr(experiment, "DELAYS", False):
            Delays.add_options(command)
        else:
            command.set_defaults(**asdict(NO_DELAYS))
        if hasattr(experiment, "add_options"):
            experiment.add_options(add)
    return parser


def run_experiment(options):
    print(f"{options.name}, seed {options.seed}", flush=True)
    started = time.time()
    experiment = EXPERIMENTS[options.name]
    load = OtherLoad() if getattr(experiment, "ALONE", False) and sys.platform == "linux" else None
    outcome = experiment.run(options)
    other_load = load.cores() if load else None
    if hasattr(experiment, "CLAIM_PATHS"):
        outcome = check_claim_paths(experiment, options, outcome)
    for label, value in (outcome.figures | outcome.violations).items():
        print(f"  {label}: {value}")
    if other_load is not None:
        print(describe_load(other_load))
    empty = unexamined(outcome.figures, getattr(experiment, "MAY_BE_ZERO", ()))
    if empty or any(outcome.violations.values()):
        reasons = [f'a check examined nothing: "{label}" is 0' for label in empty]
        print("FAILED", *outcome.details, *reasons, sep="\n")
        return 1
    recorded_options = getattr(experiment, "RECORDED_OPTIONS", ())
    if should_save(options, recorded_options):
        Record.of(options, recorded_options, outcome, started, other_load).save()
        if outcome.plot:
            outcome.plot.savefig(page.PATH.with_name(f"{options.name}.png"), dpi=110)
        page.write()
    return 0


def check_claim_paths(experiment, options, outcome):
    """Adds the leases to the figures, and the paths that have none to the violations."""
    if hasattr(experiment, "is_partial") and experiment.is_partial(options):
        return outcome
    missing = claim_paths.unreached(outcome.leases, experiment.CLAIM_PATHS)
    leases = {f"leases by claim path: {path}": n for path, n in sorted(outcome.leases.items())}
    return replace(
        outcome,
        figures=outcome.figures | leases,
        violations=outcome.violations | {"required claim paths never reached": len(missing)},
        details=[*outcome.details, *missing],
    )


def should_save(options, recorded_options):
    """An experiment's other options change its method, which the page would then misdescribe."""
    defaults = vars(build_parser().parse_args([options.name]))
    changed = {name for name, value in vars(options).items() if value != defaults[name]}
    return options.save and changed <= {*COMMON_OPTIONS, *recorded_options}


if __name__ == "__main__":
    # Workers, psycopg and asyncio would log every injected fault.
    logging.disable(logging.ERROR)
    sys.exit(main(sys.argv[1:]))
