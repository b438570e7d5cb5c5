"""The tests, random steps and short histories on each version of PostgreSQL that is at hand.

Debian's servers and the embedded one are found; others are named by PGQ_TEST_PGS, a list of folders
with server programs, written as PATH is.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections import Counter
from itertools import combinations
from pathlib import Path

from harness.oracles.state_machine import play as play_steps
from harness.races.interleaving import staged
from lab.experiment import ROOT, Experiment, Options, Outcome
from lab.stress_run import PLANS, play
from support.restore import move
from support.servers import DEBIAN, Choice, Server, embedded_bindir, install

WANTED = (15, 16, 17, 18)

TESTS = (
    "schema/test_pgtap",
    "install/test_install",
    "install/test_install_rejected",
    "install/test_migration_traps",
)

RUNS = 100
"""Of random steps."""
SECONDS = 5.0
"""Of each random history."""

FAILED = "tests failed"
DIFFERENT = "random steps that were not as the model says"
FAULTS = "faults in random histories"
LOST = "queues that did not go on after pg_dump"


class Findings:
    """What went wrong, on any version."""

    def __init__(self) -> None:
        self.counts = Counter({FAILED: 0, DIFFERENT: 0, FAULTS: 0, LOST: 0})
        self.told: list[str] = []

    def add(self, what: str, told: str, count: int = 1) -> None:
        self.counts[what] += count
        self.told.append(told)


def run(options: Options) -> Outcome:
    found = servers(options.pg)
    scripts = [told_by(bindir / "pg_config", "--sharedir") for bindir in found.values()]
    pgtap = [path for s in scripts if (path := Path(s) / "extension" / "pgtap.sql").exists()]
    findings = Findings()
    figures: dict[str, int | float | str] = {}
    for version, bindir in found.items():
        done = tests(bindir, pgtap, findings)
        server = Choice(bindir=bindir).start()
        try:
            done += at_random(server, version, options.seed, findings)
        finally:
            server.drop_role(server.owner)
            server.close()
        figures[version] = ", ".join(done)
    pairs = [*combinations(found, 2)]
    for old, new in pairs:
        restore(found[old], found[new], f"{old} to {new}", findings)
    figures["queues that went on in a later version, after pg_dump"] = len(pairs)
    majors = {int(version.split(".")[0]) for version in found}
    if missing := [str(major) for major in WANTED if major not in majors]:
        figures["versions left out, as their programs were not at hand"] = ", ".join(missing)
    return Outcome(
        server=f"PostgreSQL {', '.join(found)}, fsync off",
        figures=figures,
        wrong=dict(findings.counts),
        told=findings.told,
    )


def servers(option: str | None) -> dict[str, Path]:
    """Folders of programs by version, the oldest first; one of each major version."""
    if option is not None:
        folders = [Choice.of(option, {}).bindir]
    else:
        folders = [Path(f) for f in os.environ.get("PGQ_TEST_PGS", "").split(os.pathsep) if f]
        folders += [embedded_bindir(), *sorted(DEBIAN.glob("*"))]
    found: dict[int, tuple[str, Path]] = {}
    for folder in filter(None, folders):
        bindir = next((f for f in (folder, folder / "bin") if (f / "initdb").exists()), None)
        if bindir is not None:
            version = told_by(bindir / "postgres", "--version").split()[2]
            found.setdefault(int(version.split(".")[0]), (version, bindir))
    return dict(found[major] for major in sorted(found))


def told_by(*command: str | Path) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


def tests(bindir: Path, pgtap: list[Path], findings: Findings) -> list[str]:
    """Run the files of TESTS; answers how many tests passed."""
    files = [f"tests/python/{name}.py" for name in TESTS]
    done = subprocess.run(
        (sys.executable, "-m", "pytest", "-q", "--tb=short", f"--pg={bindir}", *files),
        check=False,
        cwd=ROOT,
        env=os.environ | ({"PGQ_TEST_PGTAP": str(pgtap[0])} if pgtap else {}),
        capture_output=True,
        text=True,
    )
    counts = {what: int(n) for n, what in re.findall(r"(\d+) (passed|failed|error)", done.stdout)}
    wrong = counts.get("failed", 0) + counts.get("error", 0)
    if done.returncode:
        findings.add(FAILED, done.stdout + done.stderr, max(wrong, 1))
    assertions = re.search(r"pgTAP: (\d+) assertions", done.stdout)
    return [
        f"{counts.get('passed', 0)} tests",
        f"{int(assertions[1]) if assertions else 0:,} assertions in SQL",
    ]


def at_random(server: Server, version: str, seed: int, findings: Findings) -> list[str]:
    """Random steps, and a history of each kind."""
    steps = jobs = 0
    with server.database(prefix="lab_template") as template:
        install(server.dsn(template, server.owner))
        with staged(server, template) as stage:
            try:
                steps = play_steps(stage, seed, RUNS).total()
            except AssertionError as error:
                findings.add(DIFFERENT, f"{version}, seed {seed}: {error}")
        for kind, plan in PLANS.items():
            with server.database(template, prefix="lab") as name:
                came = play(server.dsn(name, server.owner), plan.drawn(seed, SECONDS))
            jobs += came.figures.get("committed", 0) + came.figures.get("jobs", 0)
            if any(came.faults.values()):
                told = f"{version}: make stress ARGS='--kind {kind} --seed {seed}'"
                findings.add(FAULTS, f"{told}: {came.faults}", sum(came.faults.values()))
                came.explain()
    return [f"{steps:,} random steps", f"{jobs:,} jobs in random histories"]


def restore(old: Path, new: Path, told: str, findings: Findings) -> None:
    """Take a queue in the middle of its life from one server to another."""
    there = Choice(bindir=old).start()
    try:
        here = Choice(bindir=new).start()
        try:
            move(there, old, here, new)
        except (AssertionError, RuntimeError) as error:
            findings.add(LOST, f"{told}: {error!r}")
        finally:
            here.close()
    finally:
        there.close()


VERSIONS = Experiment(
    name="versions",
    about=(
        "On each version of PostgreSQL that is at hand: the tests of the SQL functions and of "
        "installing, the random steps and histories of the other experiments in short, and a "
        "queue in the middle of its life that is dumped and restored into each later version. "
        "`PGQ_TEST_PGS` names folders of server programs that are not found otherwise, separated "
        "as in `PATH`."
    ),
    trials=None,
    promises=(),
    run=run,
)
