"""`pgq worker` does not repeat a line that a log handler has masked and printed to stderr."""

import logging
import subprocess
from pathlib import Path

from pgq_sql import Client


class Masking(logging.StreamHandler):
    def emit(self, record):
        print(self.format(record).replace("hunter2", "***"), file=self.stream)


log = logging.getLogger("shop")
log.addHandler(Masking())


def handle(job):
    log.warning("the password is %s", "hunter2")


HANDLERS = {"q": handle}

if __name__ == "__main__":
    here = Path(__file__)
    with Client() as client:
        client.create_queue("q")
        for options in [], ["--processes=1"]:
            client.enqueue("q")
            command = ["pgq", "worker", f"{here.stem}:HANDLERS", "--until-idle", *options]
            ended = subprocess.run(command, cwd=here.parent, capture_output=True, check=True)
            lines = [line for line in ended.stderr.splitlines() if b"password" in line]
            assert lines == [b"the password is ***"], lines
