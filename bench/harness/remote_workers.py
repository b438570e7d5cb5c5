"""Worker commands that reach their server with delays, and a producer beside that server."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from urllib.parse import urlsplit

from bench.harness.delays import LOOPBACK, Delays
from bench.harness.server import Server
from bench.harness.task_queues import TaskLibrary, TaskQueue

SLEEP = 0.02
"""The seconds that an ordinary job takes."""
MAX_JOBS = 5000


@dataclass(frozen=True)
class Contender:
    """A library's worker command with one choice of settings."""

    library: TaskLibrary
    command: str
    variables: dict[str, str] = field(default_factory=dict)


class RemoteWorkers:
    """A contender's queue and workers. `stack` ends them."""

    def __init__(
        self, stack: ExitStack, server: Server, contender: Contender, delays: Delays
    ) -> None:
        """Create the queue, without jobs or workers."""
        self._command = contender.command
        variables = {"BENCH_TIMEOUT": "1"} | contender.variables
        self.queue = TaskQueue(
            stack, server, contender.library, MAX_JOBS, SLEEP, variables=variables
        )
        self.queue.ask("install")
        if database := self.queue.database:
            with database.connect() as conn:
                for name, value in delays.settings.items():
                    conn.execute(f"alter database {database.name} set {name} = {value}".encode())
            self._url = stack.enter_context(database.behind_relay(delays)).dsn
        else:
            url = urlsplit(self.queue.url)
            assert url.port
            port = stack.enter_context(delays.loopback_port(url.port))
            self._url = url._replace(netloc=f"{LOOPBACK}:{port}").geturl()

    def start(self, workers: int, backlog: int) -> None:
        """Enqueue a backlog, start the workers, and wait until its first job runs."""
        self.queue.ask("fill", backlog)
        self.queue.analyze()
        for _ in range(workers):
            self.queue.start_command(self._command, {"BENCH_URL": self._url})
        self.queue.wait_until_started(range(1))

    def offer(self, first: int, offsets: Sequence[float]) -> list[float]:
        """Enqueue jobs at these times from now, and return the seconds that each one waited."""
        begin = time.monotonic()
        enqueued = {
            number: self.queue.ask("enqueue_at", number, begin + offset)
            for number, offset in enumerate(offsets, first)
        }
        self.queue.wait_until_started(enqueued)
        return [self.queue.starts[number] - end for number, end in enqueued.items()]
