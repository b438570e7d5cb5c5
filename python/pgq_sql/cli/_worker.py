"""`pgq worker`."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Mapping
from datetime import timedelta
from typing import Annotated, Any, Literal

import typer

from .._schema import _install
from ..client import AsyncClient, Client
from ..worker import AsyncWorker, Report, Worker
from ._base import AsJson, Dsn, Schema, check_dsn, grant_hint
from ._handlers import HANDLERS, SCHEDULES, is_async, load_handlers, load_schedules
from ._options import choice_option, duration_option, integer_option
from ._output import print_json, to_json

LogLevel = Literal["debug", "info", "warning", "error"]


def worker(
    handlers: Annotated[
        str,
        typer.Argument(
            metavar=HANDLERS,
            help="Import path of a mapping from queue names to handlers, such as jobs:HANDLERS.",
        ),
    ],
    concurrency: Annotated[
        int | None,
        integer_option(
            "Maximum concurrent handlers. Default: 8 (async: 100).",
            "--concurrency",
            "-c",
            minimum=1,
        ),
    ] = None,
    prefetch: Annotated[
        int | None,
        integer_option("Maximum jobs claimed in advance. Default: 100 (async: 1000).", minimum=0),
    ] = None,
    label: Annotated[
        str | None, typer.Option("--worker", help="Worker label. Default: based on host and PID.")
    ] = None,
    poll_interval: Annotated[Any, duration_option("Maximum time between polls.")] = "5s",
    drain_timeout: Annotated[Any, duration_option("Time to wait for handlers at exit.")] = "30s",
    listen: Annotated[
        bool, typer.Option("--listen/--no-listen", help="LISTEN for new jobs, or only poll.")
    ] = True,
    listener_dsn: Annotated[
        str | None, typer.Option(help="Direct connection for LISTEN, if --dsn is a pooler.")
    ] = None,
    schedules: Annotated[
        str | None,
        typer.Option(
            metavar=SCHEDULES, help="Import path of a list of Schedule to apply at start."
        ),
    ] = None,
    until_idle: Annotated[
        bool, typer.Option("--until-idle", help="Exit when no job is ready.")
    ] = False,
    log_level: Annotated[
        str, choice_option(LogLevel, "LEVEL", "Log level: debug, info, warning or error.")
    ] = "info",
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Run a worker until SIGTERM or Ctrl-C, then print a summary.

    A second signal stops the worker without waiting for its handlers.
    """
    if poll_interval <= timedelta(0):
        raise typer.BadParameter("must be greater than 0", param_hint="--poll-interval")
    loaded = load_handlers(handlers)
    # This has no effect if the handlers' module has already configured logging.
    logging.basicConfig(
        level=log_level.upper(), format="%(asctime)s %(levelname)s %(name)s: %(message)s"
    )
    options: dict[str, Any] = {
        "concurrency": concurrency,
        "prefetch": prefetch,
        "worker": label,
        "poll_interval": poll_interval,
        "drain_timeout": drain_timeout,
        "listen": listen,
        "listener_dsn": listener_dsn,
        "schedules": None if schedules is None else load_schedules(schedules),
    }
    options = {name: value for name, value in options.items() if value is not None}
    check_dsn(dsn)
    check_dsn(listener_dsn or "", "Check --listener-dsn.")
    # Do not check the connection first: the worker waits for an unreachable database.
    with grant_hint(dsn, schema, "worker"):
        if any(map(is_async, loaded.values())):
            report = asyncio.run(_run_async(dsn, schema, loaded, options, until_idle))
        else:
            with Client(dsn, schema=schema) as client:
                report = Worker(client, loaded, **options).run(signals=True, until_idle=until_idle)
    if as_json:
        print_json(report)
    else:
        print(", ".join(f"{name} {count}" for name, count in to_json(report).items()))


async def _run_async(
    dsn: str, schema: str, loaded: Mapping[str, Any], options: dict[str, Any], until_idle: bool
) -> Report:
    async with AsyncClient(dsn, schema=schema) as client:
        worker = AsyncWorker(client, loaded, **options)
        return await worker.run(signals=True, until_idle=until_idle)
