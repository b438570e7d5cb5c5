"""Records what the scenarios do on Celery, with a worker and a Redis server of its own.

Run `python -m support.celery.on_celery support/celery/expected.json` in `tests`.
"""

import multiprocessing
import os
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

import celery
from celery.result import EagerResult

from . import scenarios


def wait_until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def main(folder, stack):
    socket, log = folder / "redis", folder / "log"
    command = ["redis-server", "--port", "0", "--unixsocket", socket, "--save", ""]
    redis = stack.enter_context(subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL))
    stack.callback(redis.terminate)
    wait_until(socket.exists)

    for name in [name for name in os.environ if name.startswith("CELERY_")]:
        del os.environ[name]  # they would override the addresses
    app = celery.Celery(broker=f"redis+socket://{socket}", backend=f"redis+socket://{socket}")
    tasks = scenarios.define(app, celery, log)

    @app.task
    def barrier():
        pass

    arguments = ["--quiet", "worker", "-c", "1", "--without-mingle", "-f", str(folder / "worker")]
    worker = multiprocessing.get_context("fork").Process(target=app.worker_main, args=[arguments])
    worker.start()
    stack.callback(worker.join)
    stack.callback(worker.terminate)

    def finish(result):
        # A handle caches the first final state that it reads, which a retry in a hook replaces.
        if not isinstance(result, EagerResult):
            wait_until(lambda: app.backend.get_state(result.id) not in ("PENDING", "RETRY"))
        barrier.delay().get(timeout=60)  # the hooks run after the result is stored
        barrier.delay().get(timeout=60)  # a hook may have enqueued a retry behind the first barrier

    Path(sys.argv[1]).write_text(scenarios.as_text(scenarios.observe(tasks, log, finish)))


if __name__ == "__main__":
    with TemporaryDirectory() as name, ExitStack() as exits:
        main(Path(name), exits)
