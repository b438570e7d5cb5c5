"""make lab ARGS='previous [PATH...] [pytest options]'."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

from bench.harness.baseline import COMMITS
from lab.previous import checkout, differences
from lab.previous.differences import covers, entry_for, node_id
from support.postgres.servers import ROOT

COPY = "tests/_previous"
"""The folder of this package in the release's checkout, where its fixtures are available."""

MAX_REPEATED = 30
"""If more tests fail, load is not the cause, and repeating them would only take long."""


def main(arguments, root=ROOT, listing=differences.FILE):
    listed = differences.read(listing)
    release, commit = list(COMMITS.items())[-1]
    if listed.release != release:
        sys.exit(f"{listing} is for release {listed.release}, but the previous one is {release}")
    paths, options = split(arguments)
    with tempfile.TemporaryDirectory(prefix="pgq-previous-") as scratch:
        Path(scratch).chmod(0o755)  # Under root, the server runs as another user.
        tree = Path(scratch).resolve() / "tree"
        checkout.prepare(tree, root, commit, listed.renamed)
        add_plugin(tree, listing)
        probe = run_pytest(tree, f"{COPY}/probe.py", *options, "-q", "-n0", "-k", "", "-m", "")
        if probe["errors"] or probe["failed"] or probe["passed"] != probe["collected"]:
            print(f"release {release}: FAILED: its tests cannot use the working tree")
            return 1
        return check(tree, listed, paths, options)


def split(arguments):
    """Return the paths and pytest's options."""
    paths, options = [], []
    for before, argument in zip(["", *arguments], arguments, strict=False):
        path, separator, test = argument.partition("::")
        if Path(path).parts[:1] == ("tests",) and before not in ("-k", "--deselect", "--ignore"):
            paths.append(Path(path).as_posix() + separator + test)
        else:
            options.append(argument)
    return paths, options


def add_plugin(tree, listing):
    shutil.copytree(Path(__file__).parent, tree / COPY)
    shutil.copy(listing, tree / COPY / differences.FILE.name)


def run_pytest(tree, *arguments):
    """Run pytest in the checkout, and return the set of names for each event of the plugin."""
    log = tree / COPY / "events.jsonl"
    log.write_text("")
    command = [sys.executable, "-m", "pytest", "-p", COPY.replace("/", ".") + ".plugin", "-rfE"]
    command += ["-n", "auto", "--dist", "loadfile", "--continue-on-collection-errors", *arguments]
    environ = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    status = subprocess.call(command, cwd=tree, env=environ | {"PGQ_TEST_HISTORY": "required"})
    events = defaultdict(set)
    for event, names in map(json.loads, log.read_text().splitlines()):
        events[event].update(names)
    events["passed"] -= events["failed"] | events["expected"]  # Their teardown failed.
    ran = events["passed"] | events["failed"] | events["expected"]
    if status != bool(events["failed"] or events["errors"]):
        events["errors"].add(f"pytest exited with status {status}")
    if missing := events["selected"] - ran - events["skipped"]:
        events["errors"].add(f"{len(missing)} of the selected tests did not run")
    if not ran:
        events["errors"].add("no test ran")
    return events


def check(tree, listed, paths, options):
    """Run the tests, print the result, and return the exit status."""
    selection = [node_id(path) for path in paths] or ["tests/python"]
    run = run_pytest(tree, *selection, *options)
    repeated = set()
    if 0 < len(run["failed"]) <= MAX_REPEATED and not run["errors"]:
        again = run_pytest(tree, *sorted(run["failed"]), *options, "-n0")
        repeated = again["passed"]
        run["errors"] |= again["errors"]
    failed = run["failed"] - repeated
    stale = {f"{test} passed" for test in run["passed"] if entry_for(test, listed.expected)}
    stale |= {
        f"{name} matches no test"
        for name in listed.expected | listed.omitted
        if entry_for(name, selection) and not any(covers(name, test) for test in run["collected"])
    }
    named = {"passed when repeated": repeated, "failed": failed, "stale": stale}
    named["errors"] = run["errors"]
    for label, names in named.items():
        for name in sorted(names):
            print(f"{label}: {name}")
    counted = {"passed": run["passed"], "skipped": run["skipped"]}
    counted |= {"failed as expected": run["expected"], **named}
    counts = ", ".join(f"{len(names)} {label}" for label, names in counted.items())
    broken = bool(failed or stale or run["errors"])
    print(f"release {listed.release}: {'FAILED' if broken else 'ok'}: {counts}")
    return int(broken)
