"""Runs the worker of `pgq worker`, with its client, pool and event loop."""

from __future__ import annotations

import asyncio
import logging
import sys
from contextlib import nullcontext
from typing import Any

from .._db._conninfo import with_defaults
from ..client import AsyncClient, Client
from ..client._internal import database_of
from ..worker import AsyncWorker, Report, Worker
from ._base import grant_hint
from ._output import print_json, to_json


def configure_logging(log_level: str) -> None:
    """Log to stderr, unless the application has already configured logging."""
    logging.basicConfig(
        level=log_level.upper(), format="%(asctime)s %(levelname)s %(name)s: %(message)s"
    )


def print_report(report: Report, as_json: bool) -> None:
    """Print the counts of a worker that has stopped."""
    if as_json:
        print_json(report)
    else:
        print(", ".join(f"{name} {count}" for name, count in to_json(report).items()))


def run_worker(worker: Worker | AsyncWorker, until_idle: bool) -> Report:
    """Run the worker until it stops, then close its client."""
    client = worker._client if isinstance(worker, Worker) else worker._async_client
    with (
        grant_hint(with_defaults(database_of(client).conninfo), client.schema, "worker")
        if isinstance(database_of(client).conninfo, str | None)
        else nullcontext()
    ):
        # Do not check the connection first: the worker waits for an unreachable database.
        if isinstance(worker, Worker):
            with _unopened_pool(client), worker._client:
                return worker.run(signals=True, until_idle=until_idle)
        # psycopg rejects the default loop of Windows. Elsewhere, the default is a selector loop
        # unless the application has installed another.
        loop_factory = asyncio.SelectorEventLoop if sys.platform == "win32" else None
        with asyncio.Runner(loop_factory=loop_factory) as runner:
            return runner.run(_run_async(worker, until_idle))


async def _run_async(worker: AsyncWorker, until_idle: bool) -> Report:
    async with _unopened_pool(worker._async_client), worker._async_client:
        return await worker.run(signals=True, until_idle=until_idle)


def _unopened_pool(client: Client | AsyncClient) -> Any:
    """Return a context that opens and closes the client's pool, if it has one that is not open."""
    pool = database_of(client).conninfo
    return pool if getattr(pool, "closed", False) else nullcontext()
