"""Servers, databases and pytest runs for the experiments."""

import os
import re
import subprocess
import sys
from contextlib import ExitStack, closing, contextmanager
from dataclasses import replace

from bench.harness.delays import NO_DELAYS
from support.postgres.private_server import PrivateServer, bindir_for
from support.postgres.servers import ROOT, Choice, install


@contextmanager
def open_server(pg):
    """Starts or connects to the server that `pg` selects, as pytest's --pg does."""
    with closing(Choice.of(pg, os.environ).start()) as server:
        try:
            yield server
        finally:
            server.drop_role(server.owner)


def server_programs(pg):
    bindir = bindir_for(Choice.of(pg, os.environ))
    if bindir is None:
        raise SystemExit("this experiment needs PostgreSQL's server programs: see --pg")
    return bindir


@contextmanager
def private_server(pg, delays=NO_DELAYS):
    """Runs a server that the experiment may crash.

    Its `server` has the delay of round trips, also on a standby's port. Its `node` and
    replication connect directly. A standby inherits the delay of commits.
    """
    with PrivateServer(server_programs(pg), in_memory=False) as private:
        for name, value in delays.settings.items():
            private.node.set(f"alter system set {name} = {value}")
        direct = private.server
        with delays.socket_directory(direct.host, direct.port, direct.port + 1) as host:
            private.server = replace(direct, host=host)
            yield private


@contextmanager
def installed_database(server):
    """Yields the owner's URI of a new database with the schema."""
    with server.database(prefix="lab") as name:
        dsn = server.dsn(name, server.owner)
        install(dsn)
        yield dsn


@contextmanager
def installed_databases(server, count):
    """Yields the owner's URIs of new databases with the schema, which is installed only once."""
    with server.database(prefix="lab") as template, ExitStack() as stack:
        install(server.dsn(template, server.owner))
        names = [stack.enter_context(server.database(template, prefix="lab")) for _ in range(count)]
        yield [server.dsn(name, server.owner) for name in names]


def describe(server):
    with server.admin() as admin:
        (fsync,) = admin.execute("show fsync").fetchone()
    return f"{server.label.split(' on ')[0]}, fsync {fsync}"


class PytestRun:
    """Runs pytest in a subprocess, for all tiers and without reuse, and parses its summary."""

    def __init__(self, *arguments, **environ):
        options = ["-q", "--tb=short", "-m", "", "--no-reuse"]
        process = subprocess.run(
            [sys.executable, "-m", "pytest", *options, *arguments],
            cwd=ROOT,
            env=os.environ | {"PYTHONPATH": str(ROOT / "tests")} | environ,
            capture_output=True,
            text=True,
        )
        self.output = process.stdout + process.stderr
        self.server = self._find(r"tested on (.*?) on ") or "unknown"
        self.assertions = int(self._find(r"pgTAP.*?(\d+) assertions"))
        self.passed = int(self._find(r"(\d+) passed"))
        failed = int(self._find(r"(\d+) failed")) + int(self._find(r"(\d+) error"))
        # A usage error or a crash leaves no summary.
        self.failed = max(failed, 1) if process.returncode else 0

    def _find(self, pattern):
        matches = re.findall(pattern, self.output)
        return matches[-1] if matches else 0
