"""`pgq worker`."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import replace
from datetime import timedelta
from typing import Annotated, Any, Literal

import typer

from .._schema import _install
from ..client import AsyncClient, Client
from ..errors import InvalidArgument
from ..health import serve_health
from ..worker import AsyncWorker, Schedule, Worker
from ..worker._internal import TaskRegistry
from ._base import FAILED, AsJson, Dsn, Schema, check_dsn, fail
from ._handlers import (
    CLIENT,
    HANDLERS,
    SCHEDULES,
    is_async,
    load_client,
    load_handlers,
    load_schedules,
)
from ._options import choice_option, duration_option, integer_option
from ._run_worker import configure_logging, print_report, run_worker

LogLevel = Literal["debug", "info", "warning", "error"]


def worker(
    context: typer.Context,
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
    find_shard: Annotated[
        bool, typer.Option("--find-shard", help="On a router, connect to the queues' shard.")
    ] = False,
    health_port: Annotated[
        int | None, integer_option("Serve /livez and /readyz on this port.", minimum=0)
    ] = None,
    health_host: Annotated[str, typer.Option(help="Address for --health-port.")] = "127.0.0.1",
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
    if health_port is None:
        reject_options(context, "without --health-port", "health_host")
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
        reject_options(context, f"with {handlers}, which is not a Tasks object", "queue")
    if isinstance(loaded, Mapping):
        loaded = _create_worker(context, loaded, client, dsn, schema)
    else:
        reject_options(
            context, f"with {handlers}, which has its own client", "client", "dsn", "schema"
        )
    if processes or loaded._options.processes:
        reject_options(context, "with processes, which run one handler each", "concurrency")
    else:
        reject_options(context, "without --processes", "max_jobs_per_process")
    configure_logging(log_level)
    options: dict[str, Any] = {
        "concurrency": concurrency,
        "prefetch": prefetch,
        "processes": processes,
        "max_jobs_per_process": max_jobs_per_process,
        "max_abandoned": max_abandoned,
        "poll_interval": poll_interval,
        "drain_timeout": drain_timeout,
        "find_shard": find_shard,
        "listen": listen,
        "listener_dsn": listener_dsn,
        "schedules": None if schedules is None else (*periodic, *load_schedules(schedules)),
    }
    given = {name: value for name, value in options.items() if _is_given(context, name)}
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
        report = run_worker(loaded, until_idle)
    print_report(report, as_json)


def _create_worker(
    context: typer.Context,
    handlers: Mapping[str, Any],
    reference: str | None,
    dsn: str,
    schema: str,
) -> Worker | AsyncWorker:
    """Create a worker with default options, on the client at `reference` or on a new one."""
    kind = AsyncClient if any(map(is_async, handlers.values())) else Client
    if reference is None:
        check_dsn(dsn)
        client = kind(dsn, schema=schema)
    else:
        reject_options(context, "with --client", "dsn", "schema")
        client = load_client(reference, kind)
    return Worker(client, handlers) if isinstance(client, Client) else AsyncWorker(client, handlers)


def _is_given(context: typer.Context, name: str) -> bool:
    """Return whether an option is on the command line, not from a default or the environment."""
    source = context.get_parameter_source(name)
    return source is not None and source.name == "COMMANDLINE"


def reject_options(context: typer.Context, condition: str, *names: str) -> None:
    """Raise a usage error if one of the options is on the command line."""
    for name in names:
        if _is_given(context, name):
            raise typer.BadParameter(f"--{name.replace('_', '-')} cannot be used {condition}")
