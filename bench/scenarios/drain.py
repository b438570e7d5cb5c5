"""The throughput of one worker process with no-op handlers."""

from __future__ import annotations

import time
from dataclasses import dataclass

from bench.harness.result import Run
from bench.harness.scenario import Scenario, Size
from bench.harness.server import Connection, Server
from bench.harness.workers import TIMEOUT, Subject, running

SLOWEST = 50
"""The lowest expected rate in jobs/s, which determines the timeout."""


@dataclass(frozen=True, kw_only=True)
class Drain(Scenario):
    """Measures from the first handler call until the queue is empty."""

    subjects: tuple[Subject, ...]
    jobs: int = 50_000
    fewer: tuple[str, ...] = ()
    """Names of slow workers, which get a tenth of the jobs."""
    figures: tuple[str, ...] = ("jobs_per_second", "client_us", "cpu_us")

    def round(self, server: Server, size: Size, _number: int, /) -> dict[str, Run]:
        """Measure each installed worker in its own database."""
        return {
            subject.name: self._run(server, subject, size)
            for subject in self.subjects
            if subject.installed
        }

    def _run(self, server: Server, subject: Subject, size: Size) -> Run:
        jobs = round(self.jobs * size.scale / (10 if subject.name in self.fewer else 1))
        with server.fresh(subject, jobs) as conn:
            server.settle(conn, subject)
            before = server.cpu_seconds(conn)
            with running(subject, server.dsn, jobs) as worker:
                began, cpu_start = worker.next_call()
                ended, cpu_end = worker.next_call(TIMEOUT + jobs / SLOWEST)
                settled = _settled(conn, subject, ended)
            spent = server.cpu_seconds(conn) - before
        return Run(
            {
                "jobs_per_second": jobs / (settled - began),
                "client_us": (cpu_end - cpu_start) / jobs * 1_000_000,
                "cpu_us": spent / jobs * 1_000_000,
            }
        )


def _settled(conn: Connection, subject: Subject, since: float) -> float:
    """Wait until the queue is empty and return the time."""
    while conn.execute(f"select 1 from {subject.table} limit 1".encode()).fetchone():
        if time.monotonic() - since > TIMEOUT:
            raise RuntimeError(f"{subject.name}: jobs remain after {TIMEOUT:.0f} s")
        time.sleep(0.001)
    return time.monotonic()
