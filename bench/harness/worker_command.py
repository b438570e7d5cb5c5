"""A library's own worker command, with the processes that it starts."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from bench.harness.cpu_time import with_descendants


@dataclass(frozen=True)
class WorkerCommand:
    """A running command, and the file that receives its output."""

    popen: subprocess.Popen[bytes]
    log: Path

    @classmethod
    @contextmanager
    def start(cls, command: str, environment: dict[str, str]) -> Iterator[WorkerCommand]:
        """Run `python -m COMMAND` until the block ends."""
        arguments = [sys.executable, "-m", *command.split()]
        with (
            tempfile.NamedTemporaryFile("ab") as log,
            subprocess.Popen(arguments, stdout=log, stderr=log, env=environment) as popen,
        ):
            worker = cls(popen, Path(log.name))
            try:
                yield worker
            except Exception as error:
                error.add_note(f"The log of `{command}` ends:\n{worker.log.read_text()[-2000:]}")
                raise
            finally:
                if popen.poll() is None:
                    worker._signal(signal.SIGKILL)

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Suspend all processes, so that a backlog can form for a worker that is warmed up."""
        self._signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self._signal(signal.SIGCONT)

    def megabytes(self) -> float:
        """Return the proportional set size (PSS) of all processes."""
        kibibytes = sum(
            int(line.split()[1])
            for pid in with_descendants([self.popen.pid])
            for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
            if line.startswith("Pss:")
        )
        return kibibytes * 1024 / 1e6

    def _signal(self, number: signal.Signals) -> None:
        # A signal to the process group would miss children that have their own.
        for pid in with_descendants([self.popen.pid]):
            with suppress(ProcessLookupError):
                os.kill(pid, number)
