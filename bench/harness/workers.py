"""The libraries that are compared, and control of their processes."""

from __future__ import annotations

import os
import select
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from bench.harness import node
from bench.harness.contenders import DOCUMENT, our_schema
from bench.harness.server import ROOT, TIMEOUT, Server


@dataclass(frozen=True)
class Process:
    """A running producer or worker."""

    name: str
    popen: subprocess.Popen[bytes]

    def next_time(self) -> float:
        """Return the next time that the process reports."""
        assert self.popen.stdout
        if not select.select([self.popen.stdout], [], [], TIMEOUT)[0]:
            raise RuntimeError(f"{self.name} reported nothing for {TIMEOUT} s")
        if not (line := self.popen.stdout.readline()):
            raise RuntimeError(f"{self.name} exited with status {self.popen.wait()}")
        return float(line)

    def enqueue(self, jobs: int) -> tuple[float, float]:
        """Make a producer enqueue jobs, and return the start and end of its call."""
        assert self.popen.stdin
        self.popen.stdin.write(b"%d\n" % jobs)
        return self.next_time(), self.next_time()


@dataclass(frozen=True)
class Library:
    """A queue library. The Node.js producers install their own schemas."""

    name: str
    unfinished: str = "pgq_sql.job"
    """The FROM clause of the unfinished jobs."""
    schema: Callable[[], str] = our_schema
    path: Path = ROOT / "python"
    """The import path of pgq_sql."""
    program: str = "worker_main.py"
    """The file in this directory that runs a Python library."""

    @contextmanager
    def start(self, database: Server, role: str, argument: object = DOCUMENT) -> Iterator[Process]:
        """Run a process in one of the roles of its program."""
        if self.name in node.PACKAGES:
            program = ["node", node.program()]
        else:
            program = [sys.executable, str(Path(__file__).with_name(self.program))]
        with subprocess.Popen(
            [*program, self.name, database.dsn, role, str(argument)],
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env={**os.environ, "PYTHONPATH": str(self.path), "NODE_ENV": "production"},
        ) as popen:
            try:
                yield Process(self.name, popen)
            finally:
                popen.kill()


def _pgqueuer_schema() -> str:
    # pgqueuer recommends these autovacuum settings. Its tables are logged, like all others here.
    from pgqueuer.adapters.persistence.qb import QueryBuilderEnvironment

    queries = QueryBuilderEnvironment()
    return queries.build_install_query() + queries.build_optimize_autovacuum_query()


WORKERS = [Library("Worker"), Library("AsyncWorker")]
PEERS = [
    Library("graphile-worker", "graphile_worker._private_jobs", lambda: ""),
    Library("pgqueuer", "pgqueuer", _pgqueuer_schema),
    Library("pg-boss", "pgboss.job where name = 'bench' and state <> 'completed'", lambda: ""),
]


def available_peers() -> list[Library]:
    """Return the other libraries that can run on this machine."""
    return [peer for peer in PEERS if peer.name not in node.PACKAGES or node.version()]
