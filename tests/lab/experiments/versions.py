"""Tests the major versions of PostgreSQL that are installed.

Each version runs the SQL tests, the installation tests, and short forms of the `sequences` and
`histories` experiments. A queue with jobs in progress is also dumped from each version and restored
into every later one, where it must keep working.

The servers come from the directories in `PGQ_TEST_PGS` (separated as in `PATH`), then from Debian's
packages. If `micromamba` is available, the missing versions are installed from conda-forge into
`.venv/postgresql`.
"""

import os
import shutil
import subprocess
from collections import Counter
from itertools import combinations
from pathlib import Path

from lab.environment import PytestRun, open_server
from lab.experiments import histories, sequences
from lab.records import Figures, Outcome, unexamined
from support.install.restore import move
from support.postgres.servers import ROOT, Choice

SUMMARY = """
Each version runs the SQL and installation tests and random workloads, not the whole suite. On
{oldest}, those were {size}. A queue must also keep working after each of {restores} restores into a
later version.
"""
RESTORES = "restores into a later version"
MAJORS = [15, 16, 17, 18]
DEBIAN = Path("/usr/lib/postgresql")
CONDA = ROOT / ".venv" / "postgresql"
TESTS = (
    "tests/python/schema/test_pgtap.py",
    "tests/python/install/test_install.py",
    "tests/python/install/test_install_rejected.py",
    "tests/python/install/test_migration_traps.py",
)


def add_options(add):
    add("--majors", nargs="+", type=int, default=MAJORS, help="default: %(default)s")
    add("--runs", type=int, default=100, help="sequences of random calls (default: %(default)s)")


def run(options):
    bindirs = [Choice.of(options.pg, {}).bindir] if options.pg else find_builds(options.majors)
    builds = {version_of(bindir): bindir for bindir in bindirs}
    if not builds:
        raise SystemExit("no PostgreSQL build found: install micromamba or set PGQ_TEST_PGS")
    figures, violations, details = {}, Counter(), []
    for version, bindir in builds.items():
        outcome = check_version(bindir, options)
        figures[version] = ", ".join(f"{n:,} {label}" for label, n in outcome.figures.items())
        figures |= {f"{version}: {label}": 0 for label in unexamined(outcome.figures)}
        violations.update(outcome.violations)
        if any(outcome.violations.values()):
            details += [outcome.server, *outcome.details]
    pairs = list(combinations(builds.values(), 2))
    failures = [failure for old, new in pairs if (failure := check_restore(old, new))]
    if pairs:
        figures[RESTORES] = len(pairs)
        violations["restores that failed"] = len(failures)
    if absent := set(options.majors) - set(map(major_of, builds.values())):
        figures["versions not tested"] = ", ".join(map(str, sorted(absent)))
    server = f"PostgreSQL {', '.join(builds)}, fsync off"
    return Outcome(server, figures, dict(violations), details + failures)


def derived_figures(figures: Figures) -> Figures:
    oldest, size = next(iter(figures.items()))
    return {"oldest": oldest, "size": size, "restores": figures.get(RESTORES, 0)}


def find_builds(majors):
    """Yields a directory of server programs for each available major version, oldest first."""
    configured = filter(None, os.environ.get("PGQ_TEST_PGS", "").split(os.pathsep))
    bindirs = [Choice.of(directory, {}).bindir for directory in configured]
    bindirs += [initdb.parent for root in (DEBIAN, CONDA) for initdb in root.glob("*/bin/initdb")]
    installed = {major_of(bindir): bindir for bindir in reversed(bindirs)}
    for major in sorted(majors):
        if major in installed:
            yield installed[major]
        elif shutil.which("micromamba"):
            yield install_from_conda_forge(major)


def install_from_conda_forge(major):
    prefix = CONDA / str(major)
    print(f"  installing PostgreSQL {major} into {prefix}", flush=True)
    command = ["micromamba", "create", "--yes", "--quiet", "--prefix", prefix]
    command += ["--override-channels", "--channel", "conda-forge", f"postgresql={major}"]
    subprocess.run(command, check=True)
    return prefix / "bin"


def version_of(bindir):
    return subprocess.check_output([bindir / "postgres", "--version"], text=True).split()[2]


def major_of(bindir):
    return int(version_of(bindir).split(".")[0])


def check_version(bindir, options):
    tests = PytestRun(f"--pg={bindir}", *TESTS)
    with open_server(str(bindir)) as server:
        model = sequences.run_on(server, options.seed, options.runs)
        runs = [histories.run_once(server, kind, options.seed, 5) for kind in histories.KINDS]
    figures = {
        "tests": tests.passed,
        "SQL assertions": tests.assertions,
        "random calls": model.figures["calls"],
        "jobs in random histories": sum(counts["jobs"] for counts, _, _ in runs),
    }
    violations = {
        "tests failed": tests.failed,
        **model.violations,
        "violations in random histories": sum(found.total() for _, found, _ in runs),
    }
    return Outcome(model.server, figures, violations, [tests.output, *model.details])


def check_restore(old, new):
    """Moves a queue between two builds with pg_dump. Returns the failure, or None."""
    with open_server(str(old)) as source, open_server(str(new)) as target:
        try:
            move(source, old, target, new)
        except (AssertionError, RuntimeError) as error:
            return f"{old} to {new}: {error!r}"
    return None
