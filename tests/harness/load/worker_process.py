"""Runs `pgq worker` in a process of its own, and reads the production guide's options for it."""

import os
import re
import shlex
import subprocess
import sys
from itertools import pairwise

from harness.load import attempts
from support.pages import code
from support.postgres.servers import ROOT

EXIT_TIMEOUT = 90


def guide_command(target, *, processes=False):
    """Returns the command of the guide's systemd unit for the `Tasks` at the import path `target`.

    The system chooses the ports, so that several workers can run at once. `processes` adds four
    child processes.
    """
    unit = code("docs/howto/production.md", "ini").replace("\\\n", " ")
    printed = shlex.split(re.search(r"(?m)^ExecStart=\S*pgq worker app:tasks (.*)", unit)[1])
    options = ["0" if flag.endswith("-port") else word for flag, word in pairwise(["", *printed])]
    if processes:
        options += ["--processes", "4"]
    return ["pgq_sql", "worker", target, *options]


class WorkerProcess(subprocess.Popen):
    """Runs `python -m` with `command`. The process is killed at the end of a `with` block.

    Its log and its handlers' record of attempts are files in `folder`.
    """

    def __init__(self, command, dsn, name, folder, **variables):
        self.name = name
        self.log = folder / f"{name}.log"
        variables |= {"PGQ_DSN": dsn, attempts.WORKER: name, attempts.FOLDER: str(folder)}
        with self.log.open("a") as output:
            super().__init__(
                [sys.executable, "-W", "ignore", "-m", *command],
                cwd=ROOT / "tests",
                env=os.environ | variables,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.kill()
        self.wait()

    def describe(self):
        log_tail = self.log.read_text().splitlines()[-15:]
        return "\n  ".join([f"{self.name}, exit code {self.poll()}:", *log_tail])


def shut_down(workers):
    """Stops the workers with SIGTERM. Returns those that had exited before, or that fail now."""
    exited = [worker for worker in workers if worker.poll() is not None]
    for worker in workers:
        worker.terminate()
    return [worker for worker in workers if worker.wait(EXIT_TIMEOUT) != 0 or worker in exited]
