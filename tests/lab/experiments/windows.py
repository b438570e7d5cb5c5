"""Runs the package on a Windows build of Python, under Wine.

The scenarios follow the Python tutorial, and run both workers, the command line, `manage.py pgq`,
the dashboard, the FastAPI application of the guide and the pytest plugin. The asynchronous ones use
the default event loop of Windows, except the FastAPI application, whose SQLAlchemy engine needs a
selector event loop.

The experiment needs `wine`, `micromamba` and GNU `ld` on x86-64, and a plain `make lab` skips it
without them. It downloads Python from conda-forge, and keeps it in `pgq_sql/windows` below the
user's cache directory.
"""

import shutil
import subprocess

from lab.environment import PytestRun
from lab.records import Outcome
from lab.windows import wine

SUMMARY = """
{scenarios} scenarios ran on Python {Python} and Wine {Wine}, with the server on Linux. They cover
both workers, the command line, Django, FastAPI, the dashboard and the pytest plugin. Wine is not
Windows, and the programs had pipes instead of a console.
"""


def missing_programs():
    return [name for name in wine.PROGRAMS if not shutil.which(name)]


def run(options):
    if missing := missing_programs():
        raise SystemExit(f"not installed: {', '.join(missing)}")
    wine.install()
    server = [f"--pg={options.pg}"] if options.pg else []
    tests = PytestRun("tests/lab/windows", "--numprocesses=auto", *server)
    version = subprocess.run(["wine", "--version"], capture_output=True, text=True).stdout
    figures = {
        "Python": wine.python("--version").decode().split()[1],
        "Wine": version.split()[0].removeprefix("wine-"),
        "scenarios": tests.passed + tests.failed,
    }
    return Outcome(tests.server, figures, {"scenarios failed": tests.failed}, [tests.output])
