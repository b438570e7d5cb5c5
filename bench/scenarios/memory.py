"""A worker's memory use over many jobs."""

from __future__ import annotations

import os
import statistics
import time
from dataclasses import dataclass
from pathlib import Path

from bench.harness.contenders import OURS, sized
from bench.harness.result import Run
from bench.harness.scenario import Scenario, Size
from bench.harness.server import Connection, Server
from bench.harness.workers import Subject, running

TENTHS = 10


@dataclass(frozen=True, kw_only=True)
class Memory(Scenario):
    """Samples a worker's resident memory while a producer maintains a small backlog."""

    subjects: tuple[Subject, ...]
    jobs: int = 1_000_000
    figures: tuple[str, ...] = ("rss_first", "rss_last", "rss_grown")

    def round(self, server: Server, size: Size, _number: int, /) -> dict[str, Run]:
        """Measure each installed worker in its own database."""
        return {
            subject.name: self._run(server, subject, round(self.jobs * size.scale))
            for subject in self.subjects
            if subject.installed
        }

    def _run(self, server: Server, subject: Subject, jobs: int) -> Run:
        batch = max(1, round(jobs / 1000))
        jobs, backlog = batch * 1000, batch * 10
        enqueue = sized(OURS.enqueue_many, batch).encode()
        sizes: list[list[float]] = [[] for _ in range(TENTHS)]
        with server.fresh(OURS) as conn, running(subject, server.dsn, jobs) as worker:
            conn.execute(enqueue)
            worker.next_call()  # excludes startup from the first tenth
            enqueued = batch
            while (left := _count(conn)) or enqueued < jobs:
                if enqueued < jobs and left < backlog:
                    conn.execute(enqueue)
                    enqueued += batch
                else:
                    time.sleep(0.005)
                tenth = (enqueued - left) * TENTHS // jobs
                sizes[min(tenth, TENTHS - 1)].append(_resident(worker.pid))
            worker.next_call()
        means = [statistics.fmean(tenth) for tenth in sizes]
        return Run(
            {
                "rss_first": means[0],
                "rss_last": means[-1],
                "rss_grown": means[-1] / means[0],
            },
            {"rss": means},
        )


def _count(conn: Connection) -> int:
    row = conn.execute(f"select count(*) from {OURS.table}".encode()).fetchone()
    assert row is not None
    return int(str(row[0]))


def _resident(pid: int) -> float:
    """Return the resident set size in MiB."""
    pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") / 2**20
