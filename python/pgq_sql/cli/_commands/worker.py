"""Commands that run a worker: `pgq worker` and `pgq outbox`."""

import asyncio
import logging
import sys
from collections.abc import Mapping
from contextlib import ExitStack, nullcontext
from dataclasses import replace
from typing import Annotated, Any, Literal

import typer

from ..._db._conninfo import with_defaults
from ..._schema._install import SCHEMA
from ...client import AsyncClient, Client
from ...client._internal import database_of
from ...errors import InvalidArgument
from ...health import serve_health
from ...outbox import Forwarder
from ...worker import AsyncWorker, Report, Schedule, Worker
from ...worker._internal import TaskRegistry, run_resuming
from .._command import Invocation, Result, command
from .._connection import check_dsn, grant_hint
from .._input.handlers import (
    CLIENT,
    HANDLERS,
    SCHEDULES,
    is_async,
    load_client,
    load_handlers,
    load_schedules,
)
from .._input.options import (
    choice_option,
    duration_option,
    integer_option,
    interval_option,
    size_option,
)
from .._output.messages import FAILED, fail
from .._output.values import to_json

LogLevel = Literal["debug", "info", "warning", "error"]


SweepInterval = Annotated[
    Any, interval_option("Time between sweeps by any of the workers, or off.", optional=True)
]
UntilIdle = Annotated[bool, typer.Option("--until-idle", help="Exit when no job is ready.")]
Listen = Annotated[bool, typer.Option(help="LISTEN for new jobs, or only poll.")]


@command()
def worker(
    ctx: Invocation,
    handlers: Annotated[
        str,
        typer.Argument(
            metavar=HANDLERS,
            help="Import path of Tasks, a worker, or a mapping from queue names to handlers.",
        ),
    ],
    queue: Annotated[
        list[str] | None,
        typer.Option(help="With Tasks, serve only this queue or pattern. Repeatable."),
    ] = None,
    client: Annotated[
        str | None,
        typer.Option(metavar=CLIENT, help="Import path of the Client or AsyncClient to use."),
    ] = None,
    concurrency: Annotated[
        int | None,
        integer_option(
            "Maximum concurrent handlers. Default: 8 (async: 100).",
            "--concurrency",
            "-c",
            minimum=1,
        ),
    ] = None,
    processes: Annotated[
        int | None, integer_option("Run handlers in this many child processes.", minimum=1)
    ] = None,
    max_jobs_per_process: Annotated[
        int | None, integer_option("Replace a child process after this many jobs.", minimum=1)
    ] = None,
    max_memory_per_process: Annotated[
        int | None, size_option("Replace a child process that uses more memory, such as 500MB.")
    ] = None,
    max_abandoned: Annotated[
        int | None,
        integer_option("Maximum timed-out handlers to replace. Default: 32.", minimum=0),
    ] = None,
    prefetch: Annotated[
        int | None,
        integer_option("Maximum jobs claimed in advance. Default: 500 (async: 1000).", minimum=0),
    ] = None,
    label: Annotated[
        str | None, typer.Option("--worker", help="Worker label. Default: based on host and PID.")
    ] = None,
    poll_interval: Annotated[Any, interval_option("Maximum time between polls.")] = "5s",
    renew_interval: Annotated[
        Any, interval_option("Time between renewals of a lease. Default: a third of the lease.")
    ] = None,
    report_interval: Annotated[
        Any, interval_option("Time between reports of the worker's state, or off.", optional=True)
    ] = "10s",
    sweep_interval: SweepInterval = "1m",
    drain_timeout: Annotated[Any, duration_option("Time to wait for handlers at exit.")] = "30s",
    listen: Listen = True,
    listener_dsn: Annotated[
        str | None, typer.Option(help="Direct connection for LISTEN, if --dsn is a pooler.")
    ] = None,
    schedules: Annotated[
        str | None,
        typer.Option(
            metavar=SCHEDULES, help="Import path of a list of Schedule to apply at start."
        ),
    ] = None,
    prune_schedules: Annotated[
        bool,
        typer.Option(
            "--prune-schedules", help="Remove schedules that the code no longer declares."
        ),
    ] = False,
    create_queues: Annotated[
        bool,
        typer.Option("--create-queues", help="Create the worker's queues if they are missing."),
    ] = False,
    find_shard: Annotated[
        bool, typer.Option("--find-shard", help="On a router, connect to the queues' shard.")
    ] = False,
    health_port: Annotated[
        int | None, integer_option("Serve /livez and /readyz on this port.", minimum=0)
    ] = None,
    health_host: Annotated[str, typer.Option(help="Address for --health-port.")] = "127.0.0.1",
    until_idle: UntilIdle = False,
    log_level: Annotated[
        str, choice_option(LogLevel, "LEVEL", "Log level: debug, info, warning or error.")
    ] = "info",
) -> Result:
    """Run a worker until SIGTERM or Ctrl-C, then print a summary.

    A second signal stops the worker without waiting for its handlers.
    """
    if health_port is None:
        ctx.reject("without --health-port", "health_host")
    check_dsn(listener_dsn or "", "Check --listener-dsn.")
    loaded = load_handlers(handlers)
    periodic: tuple[Schedule, ...] = ()
    if isinstance(loaded, TaskRegistry):
        try:
            loaded = loaded._default_worker(queue or None)
        except TypeError as error:
            raise typer.BadParameter(str(error), param_hint=HANDLERS) from error
        periodic = tuple(loaded._options.schedules)
    else:
        ctx.reject(f"with {handlers}, which is not a Tasks object", "queue")
    if isinstance(loaded, Mapping):
        loaded = _create_worker(ctx, loaded, client)
    else:
        ctx.reject(f"with {handlers}, which has its own client", "client", "dsn", "schema")
    if processes or loaded._options.processes:
        ctx.reject("with processes, which run one handler each", "concurrency")
    else:
        ctx.reject("without --processes", "max_jobs_per_process", "max_memory_per_process")
    _configure_logging(log_level)
    options: dict[str, Any] = {
        "concurrency": concurrency,
        "prefetch": prefetch,
        "processes": processes,
        "max_jobs_per_process": max_jobs_per_process,
        "max_memory_per_process": max_memory_per_process,
        "max_abandoned": max_abandoned,
        "renew_interval": renew_interval,
        "report_interval": report_interval,
        "sweep_interval": sweep_interval,
        "create_queues": create_queues,
        "prune_schedules": prune_schedules,
        "poll_interval": poll_interval,
        "drain_timeout": drain_timeout,
        "find_shard": find_shard,
        "listen": listen,
        "listener_dsn": listener_dsn,
        "schedules": None if schedules is None else (*periodic, *load_schedules(schedules)),
    }
    given = {name: value for name, value in options.items() if ctx.is_given(name)}
    loaded._options = replace(loaded._options, **given)
    loaded.worker = label or loaded.worker
    with ExitStack() as stack:
        if health_port is not None:
            try:
                stack.enter_context(serve_health(loaded, health_port, host=health_host))
            except InvalidArgument as error:
                raise typer.BadParameter(f"the health {error}") from error
            except OSError as error:
                address = f"{health_host} port {health_port}"
                fail(f"cannot serve health checks on {address}: {error.strerror}", FAILED)
        return _summary(_run_worker(loaded, until_idle))


@command()
def outbox(
    ctx: Invocation,
    queue: Annotated[str, typer.Argument(metavar="OUTBOX", help="Name of the outbox queue.")],
    target_dsn: Annotated[
        str, typer.Option(envvar="PGQ_TARGET_DSN", help="Router or server that gets the jobs.")
    ],
    target_schema: Annotated[str, typer.Option(help="Schema on the target.")] = SCHEMA,
    dedup_for: Annotated[Any, duration_option("How long the target keeps receipts.")] = "1d",
    timeout: Annotated[Any, duration_option("Time limit for a call to the target.")] = "10s",
    batch_size: Annotated[int, integer_option("Maximum jobs in a batch.", minimum=1)] = 100,
    concurrency: Annotated[int, integer_option("Maximum concurrent batches.", minimum=1)] = 4,
    listen: Listen = True,
    sweep_interval: SweepInterval = "1m",
    until_idle: UntilIdle = False,
) -> Result:
    """Forward the jobs of an outbox to another server until SIGTERM or Ctrl-C."""
    check_dsn(ctx.dsn)
    check_dsn(target_dsn, "Check --target-dsn.")
    with (
        Client(ctx.dsn, schema=ctx.schema) as source,
        Client(target_dsn, schema=target_schema) as target,
    ):
        try:
            forwarder = Forwarder(
                source,
                queue,
                target,
                dedup_for=dedup_for,
                timeout=timeout,
                batch_size=batch_size,
                concurrency=concurrency,
                listen=listen,
                sweep_interval=sweep_interval,
            )
        except InvalidArgument as error:
            raise typer.BadParameter(str(error)) from error
        _configure_logging("info")
        return _summary(_run_worker(forwarder, until_idle))


def _create_worker(
    ctx: Invocation, handlers: Mapping[str, Any], reference: str | None
) -> Worker | AsyncWorker:
    """Create a worker with default options, on the client at `reference` or on a new one."""
    kind = AsyncClient if any(map(is_async, handlers.values())) else Client
    if reference is None:
        check_dsn(ctx.dsn)
        client = kind(ctx.dsn, schema=ctx.schema)
    else:
        ctx.reject("with --client", "dsn", "schema")
        client = load_client(reference, kind)
    return Worker(client, handlers) if isinstance(client, Client) else AsyncWorker(client, handlers)


def _configure_logging(log_level: str) -> None:
    """Log to stderr, unless the application has already configured logging."""
    logging.basicConfig(
        level=log_level.upper(), format="%(asctime)s %(levelname)s %(name)s: %(message)s"
    )


def _summary(report: Report) -> Result:
    """Report the counts of a worker that has stopped."""
    return Result(report, ", ".join(f"{name} {count}" for name, count in to_json(report).items()))


def _run_worker(worker: Worker | AsyncWorker, until_idle: bool) -> Report:
    """Run the worker until it stops, then close its client."""
    client = worker._client if isinstance(worker, Worker) else worker._async_client
    conninfo = database_of(client).conninfo
    with (
        grant_hint(with_defaults(conninfo), client.schema, "worker")
        if isinstance(conninfo, str | None)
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
            return run_resuming(runner, _run_async(worker, until_idle))


async def _run_async(worker: AsyncWorker, until_idle: bool) -> Report:
    async with _unopened_pool(worker._async_client), worker._async_client:
        return await worker.run(signals=True, until_idle=until_idle)


def _unopened_pool(client: Client | AsyncClient) -> Any:
    """Return a context that opens and closes the client's pool, if it has one that is not open."""
    pool = database_of(client).conninfo
    return pool if getattr(pool, "closed", False) else nullcontext()
