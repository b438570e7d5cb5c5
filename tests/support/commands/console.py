"""Runs a command of the manual that continues until the reader stops it."""

import shlex
import signal
import subprocess
from contextlib import contextmanager


@contextmanager
def until_ctrl_c(command, log):
    with (
        log.open("w") as file,
        subprocess.Popen(shlex.split(command), stdout=file, stderr=file) as process,
    ):
        try:
            yield log.read_text
            process.send_signal(signal.SIGINT)
            assert process.wait(60) == 0, log.read_text()
        finally:
            process.kill()
