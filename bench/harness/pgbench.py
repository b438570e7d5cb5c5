"""Runs pgbench in short slices.

The process is suspended between slices, so its sessions keep their compiled functions and plans.
"""

from __future__ import annotations

import signal
import subprocess
import tempfile
import time
from bisect import bisect
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from bench.harness.server import TIMEOUT, Connection, Server, wait_until

SESSIONS = """select count(*) from pg_stat_activity
    where datname = current_database() and application_name = 'pgbench'"""
WARM_UP = 30
"""Executions of the script per session after which the warm-up ends early."""
SLICES_PER_SWEEP = 10
"""Workers sweep about once a minute, but a round lasts only seconds."""


@dataclass(frozen=True)
class Load:
    """A pgbench script and the database that it needs."""

    schema: Callable[[], str]
    script: str
    """The variables :job_id and :token start at 0."""
    jobs: int = 1
    """Jobs per execution of the script."""
    fill: Load | None = None
    """Maintains the backlog between slices."""
    clients: int = 4
    prepare: Callable[[Server], None] | None = None
    """Adds rows to the database before the backlog is loaded."""
    sweeps: bool = False
    """Whether sweeps run beside the script, within the measured time."""


@dataclass
class Pgbench:
    """A pgbench process and the start and end of each slice in which it ran."""

    load: Load
    conn: Connection
    process: subprocess.Popen[str]
    folder: Path
    slices: list[tuple[float, float]] = field(default_factory=list)
    refilled: int = 0

    def run(self, seconds: float) -> None:
        """Run one slice. It ends when the server has finished the statements in progress."""
        start = time.time()
        self.process.send_signal(signal.SIGCONT)
        if self.load.sweeps and len(self.slices) % SLICES_PER_SWEEP == 0:
            self.conn.execute("select * from pgq_sql.sweep()")
        time.sleep(max(0, start + seconds - time.time()))
        self.process.send_signal(signal.SIGSTOP)
        wait_until(self.conn, f"select ({SESSIONS} and state = 'active') = 0")
        self.slices.append((start, time.time()))
        if fill := self.load.fill:
            consumed = self.executions() * self.load.jobs
            while self.refilled < consumed:
                self.conn.execute(fill.script.encode())
                self.refilled += fill.jobs

    def finish(self) -> list[tuple[int, float]]:
        """End the process, and return the jobs and seconds of each slice."""
        stop(self.process, self.load.script)
        lines = map(str.split, self._log().splitlines())
        ends = sorted(int(line[4]) + int(line[5]) / 1e6 for line in lines)
        return [
            ((bisect(ends, end) - bisect(ends, start)) * self.load.jobs, end - start)
            for start, end in self.slices
        ]

    def executions(self) -> int:
        """Return the number of executions of the script that pgbench has logged so far."""
        return self._log().count("\n")

    def _log(self) -> str:
        return "".join(file.read_text() for file in self.folder.glob("pgbench_log.*"))


def command(database: Server, options: str) -> list[str]:
    """Return the command line of pgbench."""
    return [str(database.programs.absolute() / "pgbench"), *options.split(), database.dsn]


@contextmanager
def started(database: Server, options: str, folder: str) -> Iterator[subprocess.Popen[str]]:
    """Start pgbench in a folder, and wait until it calls a queue or exits."""
    calling = f"{SESSIONS} and query ~ 'pgq_sql|pgmq|procrastinate' having count(*) > 0".encode()
    with subprocess.Popen(
        command(database, options),
        cwd=folder,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        try:
            with database.connect() as conn:
                while process.poll() is None and not conn.execute(calling).fetchone():
                    time.sleep(0.005)
            yield process
        finally:
            process.kill()


def stop(process: subprocess.Popen[str], script: str) -> None:
    """End a running or suspended pgbench, and raise an error if its script has failed."""
    # SIGALRM is the timer of --time: pgbench completes its scripts and flushes its log.
    process.send_signal(signal.SIGALRM)
    process.send_signal(signal.SIGCONT)
    output, _ = process.communicate(timeout=TIMEOUT)
    if process.returncode or "failed transactions: 0 " not in output:
        raise RuntimeError(f"pgbench failed:\n{script}\n{output}")


def rate(slices: list[tuple[int, float]]) -> float:
    """Return the jobs per second over the slices."""
    return sum(jobs for jobs, _ in slices) / sum(seconds for _, seconds in slices)


@contextmanager
def pgbench(database: Server, load: Load) -> Iterator[Pgbench]:
    """Load the backlog, start pgbench, and suspend it after a warm-up."""
    if load.prepare:
        load.prepare(database)
    with database.connect() as conn, tempfile.TemporaryDirectory() as folder:
        if load.fill:
            for _ in range(0, min(10_000 + 4000 * load.jobs, 100_000), load.fill.jobs):
                conn.execute(load.fill.script.encode())
            conn.execute("vacuum analyze")
        Path(folder, "script").write_text(load.script + "\n")
        options = f"-n -l -M prepared -f script -T 3600 -j 2 -c {load.clients} -Djob_id=0 -Dtoken=0"
        with started(database, options, folder) as process:
            running = Pgbench(load, conn, process, Path(folder))
            # Each session first compiles the functions and plans their statements.
            for done in range(1, max(2, load.clients // 2) + 1):
                running.run(0.1)
                if done >= 2 and running.executions() >= WARM_UP * load.clients:
                    break
            running.slices.clear()
            yield running
