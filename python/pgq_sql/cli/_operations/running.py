"""Runs a worker as the process's only work, from its logging set-up to its exit."""

import asyncio
import math
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

import typer

from ...client import AsyncClient, Client
from ...client._internal import database_of
from ...errors import InvalidArgument
from ...health import serve_health
from ...worker import AsyncWorker, Report, Worker
from ...worker._internal import (
    client_of,
    dump_stack_on_crash,
    event_loop,
    exit_deadline,
    limit_exit,
    options_of,
    run_resuming,
)
from .._command import Result
from .._connection import grant_hint
from .._host import current_host
from .._input.handlers import reporting_exits
from .._output.messages import FAILED, fail
from .._output.values import to_json


@contextmanager
def health_checks(worker: Worker | AsyncWorker, host: str, port: int | None) -> Iterator[None]:
    """Serve the worker's health checks during a block, if there is a port."""
    with ExitStack() as stack:
        if port is not None:
            try:
                stack.enter_context(serve_health(worker, port, host=host))
            except InvalidArgument as error:
                raise typer.BadParameter(f"the health {error}") from error
            except OSError as error:
                fail(f"cannot serve health checks on {host} port {port}: {error.strerror}", FAILED)
        yield


@dataclass
class ExitLimit:
    """A context that sets how long the process waits for the application's threads at its exit.

    After an exception, the wait ends with `drain_timeout`, so that a supervisor can restart the
    worker. After a normal end without a stop signal, it has no limit. Nor has it after an
    exception that the calling program may handle.
    """

    drain_timeout: timedelta
    """Applies until there is a worker, which has its own."""
    worker: Worker | AsyncWorker | None = None
    _after_error: float = math.inf

    def __enter__(self) -> "ExitLimit":
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if kind is not None:
            timeout = options_of(self.worker).drain_timeout if self.worker else self.drain_timeout
            self._after_error = min(self._after_error, time.monotonic() + timeout.total_seconds())
        limit_exit(self.deadline())

    def deadline(self) -> float:
        """Return the monotonic time at which the wait ends, or infinity."""
        host = current_host.get()
        errors_count = host is None or host.owns_process
        of_worker = exit_deadline(self.worker, errors_count) if self.worker else math.inf
        return min(self._after_error, of_worker) if errors_count else of_worker


def run_worker(worker: Worker | AsyncWorker, until_idle: bool, limit: ExitLimit) -> Result:
    """Run the worker until it stops, close its client, and return its counts."""
    dump_stack_on_crash()
    client = client_of(worker)
    database = database_of(client)
    with (
        grant_hint(database.resolved_target, client.schema, "worker")
        if isinstance(database.conninfo, str)
        else nullcontext(),
        reporting_exits("the application stopped the worker"),
    ):
        # Do not check the connection first: the worker waits for an unreachable database.
        if isinstance(worker, Worker):
            with _unopened_pool(client), client:
                report = worker.run(signals=True, until_idle=until_idle)
        else:
            # The application's own psycopg connections reject the default loop of Windows.
            # Elsewhere, the default is a selector loop unless the application has installed one.
            factory = asyncio.SelectorEventLoop if sys.platform == "win32" else None
            with event_loop(limit.deadline, factory) as runner, limit:
                report = run_resuming(runner, _run_async(worker, client, until_idle))
    return Result(report, ", ".join(f"{name} {count}" for name, count in to_json(report).items()))


async def _run_async(worker: AsyncWorker, client: AsyncClient, until_idle: bool) -> Report:
    async with _unopened_pool(client), client:
        return await worker.run(signals=True, until_idle=until_idle)


def _unopened_pool(client: Client | AsyncClient) -> Any:
    """Return a context that opens and closes the client's pool, if it has one that is not open."""
    pool = database_of(client).conninfo
    return pool if getattr(pool, "closed", False) else nullcontext()
