"""Finds and runs the programs in tests/compatibility. See docs/internals/testing.md."""

import os
import shutil
import signal
import subprocess
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import pytest

from support.install.releases import MAIN, SCHEMAS, Installation
from support.postgres.servers import ROOT, psql

FOLDER = ROOT / "tests/compatibility"
SUFFIXES = (".py", ".sql", ".sh")
TIMEOUT = 120


def require(found, remedy):
    """Skip a test whose toolchain is missing. In CI, fail it."""
    if not found:
        (pytest.fail if os.getenv("PGQ_TEST_EXAMPLES") == "required" else pytest.skip)(remedy)


def programs(release="*"):
    return sorted(path for path in FOLDER.glob(f"{release}/*") if path.suffix in SUFFIXES)


def each_program(release):
    """Parametrize `program`, and `release` as `on_main_and` does."""
    each = pytest.mark.parametrize("program", programs(release), ids=lambda path: path.name)
    return lambda test: on_main_and(release)(each(test))


def on_main_and(release):
    """Parametrize `release` with main and, for `make lab`, with a release that is published."""
    own = [pytest.param(release, marks=pytest.mark.slow)] if release in SCHEMAS else []
    return pytest.mark.parametrize("release", [MAIN, *own])


@dataclass(frozen=True)
class Runner:
    """Runs commands with an installation's package, on a database with its schema."""

    installation: Installation
    dsn: str
    server_dsn: str
    folder: Path

    def environment(self):
        # The settings of the outer pytest and of the developer's shell do not apply.
        hidden = ("PYTEST_", "PYTHON", "PGQ_", "DJANGO_")
        kept = {name: value for name, value in os.environ.items() if not name.startswith(hidden)}
        path = [self.installation.scripts, *([Path(psql()).parent] if psql() else []), kept["PATH"]]
        return kept | {
            "PATH": os.pathsep.join(map(str, path)),
            "PGQ_DSN": self.dsn,
            "PGQ_TEST_DSN": self.server_dsn,
        }

    @contextmanager
    def started(self, *command):
        """Start a command in an empty folder. Yield its process and a reader of its output."""
        work, log = self.folder / "work", self.folder / "output"
        work.mkdir(exist_ok=True)
        with (
            log.open("w") as output,
            subprocess.Popen(
                command,
                cwd=work,
                env=self.environment(),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            ) as process,
        ):
            try:
                yield process, lambda: log.read_text(errors="replace")
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                print(log.read_text(errors="replace"))

    def call(self, *command):
        """Run a command that must exit with 0, and return its output."""
        with self.started(*command) as (process, output):
            status = process.wait(TIMEOUT)
            assert status == 0, f"exit status {status} on {self.installation.release}:\n{output()}"
            return output()

    def run(self, program):
        """Run a copy of a program, which therefore cannot use other files of the repository."""
        (self.folder / "program").mkdir(exist_ok=True)
        copy = Path(shutil.copy(program, self.folder / "program"))
        python = self.installation.python
        if copy.suffix == ".py" and copy.name.startswith("test_"):
            return self.call(python, "-m", "pytest", "-q", "-c", os.devnull, *_ALONE, copy)
        if copy.suffix == ".py":
            return self.call(python, copy)
        if not psql():
            pytest.skip("psql is not installed")
        if copy.suffix == ".sh":
            return self.call("sh", "-e", copy)
        return self.call("psql", "-X", "-v", "ON_ERROR_STOP=1", "-f", copy, self.dsn)


_ALONE = ("--noconftest", "--rootdir=.", "-p", "no:cacheprovider")
