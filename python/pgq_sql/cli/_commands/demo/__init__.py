"""The `pgq demo` command: installs the schema, runs a workload and prints its statistics."""

from __future__ import annotations

import logging
import shutil
import statistics
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, TypeAlias

import typer

from ...._db._server_warnings import collected_warnings
from ...._schema import _install
from ...._schema._releases import BASE
from ....client import Client
from ....router import place
from ..._command import Invocation, command
from ..._host import command_name
from ..._input.options import integer_option
from ..._operations.dashboard import HOST, PORT, Port, listen, serve
from ..._output.messages import FAILED, progress
from ..._output.values import print_json
from ._server import SHARDS, DemoServer, demo_cluster, demo_server, install_schema
from ._traffic import MAILS, PLACEMENT, traffic
from ._work import PINGS, QUEUE, Demo, standard_library

if TYPE_CHECKING:
    from rich.console import Console
    from rich.table import Table

Figures: TypeAlias = dict[str, Any]

NEXT_STEPS = """\
The server and its data were kept. To continue: {psql}
  select job_id, reason, error from pgq_sql.dead_jobs;
  select * from pgq_sql.enqueue('{queue}', '{{"name": "mine"}}', delay => '5 s');
  select job_id, run_at, payload from pgq_sql.jobs;
{more}
Or use the CLI: {pgq}
"""
WORKER_STEPS = """\
  select job_id, token, payload from pgq_sql.claim('{queue}', 'me');
  select pgq_sql.ack(JOB_ID, TOKEN);"""
ROUTER_STEPS = "  select * from pgq_sql.list_shards();"


Dsn = Annotated[
    str,
    typer.Option(
        envvar="PGQ_DSN",
        help="Connection string. Default: libpq's variables, or else a temporary server.",
    ),
]


@command(dsn=Dsn, schema=None)
def demo(
    ctx: Invocation,
    data: Annotated[
        Path | None,
        typer.Option(help="Data directory of the server that the demo starts. Default: temporary."),
    ] = None,
    keep: Annotated[
        bool, typer.Option("--keep", help="Keep the server and its data for use with psql.")
    ] = False,
    concurrency: Annotated[int, integer_option("Number of concurrent handlers.", minimum=1)] = 8,
    limit: Annotated[
        int | None, integer_option("Maximum number of files to count.", minimum=1)
    ] = None,
    web: Annotated[
        bool, typer.Option("--web", help="Serve the dashboard with simulated traffic instead.")
    ] = False,
    cluster: Annotated[
        bool, typer.Option("--cluster", help="Start a router and three shards. Requires PL/Proxy.")
    ] = False,
    port: Port = PORT,
) -> None:
    """Run a demonstration.

    It counts the lines of Python's standard library, with a job for each file.
    """
    from rich.console import Console

    queues = {QUEUE: 0}
    if cluster:
        ctx.reject("with --cluster, which starts its own servers", "dsn", "data")
        queues |= {f"{QUEUE}-{shard}": shard for shard in range(1, SHARDS)}
    console = Console(highlight=False, quiet=ctx.as_json)
    with ExitStack() as stack:
        listener = stack.enter_context(listen(HOST, port)) if web else None
        with progress("PostgreSQL is starting", None, quiet=ctx.as_json):
            server = stack.enter_context(
                demo_cluster(keep) if cluster else demo_server(ctx.dsn, data, keep)
            )
        installed = cluster or install_schema(server)
        if cluster:
            for queue, shard in (PLACEMENT if web else queues).items():
                place(server.dsn, queue, shard)
        with Client(server.dsn) as client:
            if listener:
                with traffic(client, concurrency, keep=keep):
                    serve(listener, server.dsn, ctx.as_json)
            else:
                run = Demo(client, concurrency, list(queues))
                figures = _run(run, console, standard_library()[:limit])
                if ctx.as_json:
                    print_json(figures | {"dsn": server.dsn, "stop": server.stop})
                for problem in figures["mistakes"]:
                    console.print(f"[red]check failed:[/] {problem}")
                if figures["mistakes"]:
                    raise typer.Exit(FAILED)
        if keep:
            _print_next_steps(console, server, MAILS if web else QUEUE, cluster)
        elif not server.started:
            _clean_up(console, server, installed=installed, web=web)


def _run(run: Demo, console: Console, paths: Sequence[Path]) -> Figures:
    run.prepare()
    with (
        tempfile.TemporaryDirectory(prefix="pgq-demo-") as folder,
        _log_to(console),
        run.working(),
    ):
        with progress("files counted", len(paths), quiet=console.quiet) as show:
            rate = run.count_files(paths, show)

        late = Path(folder, "late.py")
        attempts, error = run.fail(late)
        console.print(f"late.py is missing: dead-lettered after {attempts} attempts with {error}")
        late.write_text("# Created after the first job failed.\n")
        run.send(str(late))
        run.wait_for([str(late)])
        console.print("late.py now exists: enqueued again and counted")

        with progress("measuring the latency of an idle worker", None, quiet=console.quiet):
            pings = run.ping()

    names = [*map(str, paths), str(late)]
    figures = _figures(run, names, rate, pings)
    console.print(_table(figures))
    return figures


class _ConsoleHandler(logging.Handler):
    """Prints the worker's log records, such as failed attempts."""

    def __init__(self, console: Console) -> None:
        super().__init__()
        self.console = console

    def emit(self, record: logging.LogRecord) -> None:
        now = datetime.fromtimestamp(record.created, UTC).astimezone()
        text = f"{now:%H:%M:%S.%f}"[:-3] + f"  {record.getMessage()}"
        self.console.print(text, style="dim", markup=False, soft_wrap=True)


@contextmanager
def _log_to(console: Console) -> Iterator[None]:
    log = logging.getLogger("pgq_sql.worker")
    handler = _ConsoleHandler(console)
    log.addHandler(handler)
    try:
        yield
    finally:
        log.removeHandler(handler)


def _figures(run: Demo, names: Sequence[str], rate: float, pings: Sequence[float]) -> Figures:
    counted, report = run.work.results.values(), run.report
    return {
        "files": len(run.work.results),
        "lines_of_code": sum(one.code for one in counted),
        "lines_of_comment": sum(one.comment for one in counted),
        "blank_lines": sum(one.blank for one in counted),
        "acked": report.acked,
        "acked_by_shard": {
            shard.shard: worker.report.acked
            for queue, worker in run.workers.items()
            if (shard := run.client.queue_shard(queue))
        },
        "retried": report.retried,
        "dead": report.dead,
        "files_per_second": rate,
        "start_in_backlog_ms": _percentiles([run.work.waited[name] for name in names[:-1]]),
        "start_when_idle_ms": _percentiles(pings),
        "mistakes": run.verify(names),
    }


def _table(figures: Figures) -> Table:
    from rich.table import Table

    table = Table("", "", show_header=False)
    table.columns[1].justify = "right"
    for label, value in (
        ("files counted, each once", "{files:,}"),
        ("lines of code", "{lines_of_code:,}"),
        ("lines of comment", "{lines_of_comment:,}"),
        ("blank lines", "{blank_lines:,}"),
        ("jobs acked, retried, dead", "{acked:,}, {retried}, {dead}"),
        ("files per second, enqueue to ack", "{files_per_second:,.0f}"),
        (
            "enqueue to start in the backlog, p50 p95 p99",
            _format_percentiles("start_in_backlog_ms", figures),
        ),
        (
            f"enqueue to start when idle ({PINGS} jobs), p50 p95 p99",
            _format_percentiles("start_when_idle_ms", figures),
        ),
    ):
        table.add_row(label, value.format_map(figures))
    for shard, acked in figures["acked_by_shard"].items():
        table.add_row(f"jobs acked on shard {shard}", f"{acked:,}")
    return table


def _percentiles(seconds: Sequence[float]) -> dict[str, float]:
    if len(seconds) < 2:
        return {}
    cuts = statistics.quantiles(seconds, n=100, method="inclusive")
    return {f"p{percent}": cuts[percent - 1] * 1000 for percent in (50, 95, 99)}


def _format_percentiles(name: str, figures: Figures) -> str:
    cuts: dict[str, float] = figures[name]
    return "  ".join(f"{cut:,.1f}" for cut in cuts.values()) + " ms" if cuts else ""


def _print_next_steps(console: Console, server: DemoServer, queue: str, cluster: bool) -> None:
    # `make demo` does not activate the virtual environment, so pgq may not be on PATH.
    name = command_name()
    pgq = name if shutil.which(name) else Path(sys.executable).with_name(name)
    psql = (
        f'{server.psql} "{server.dsn}"'
        if server.started
        else f"{server.psql} with your connection options"
    )
    dsn = f' --dsn "{server.dsn}"' if server.started else ""
    more = ROUTER_STEPS if cluster else WORKER_STEPS.format(queue=queue)
    text = NEXT_STEPS.format(more=more, queue=queue, psql=psql, pgq=f"{pgq} jobs{dsn}")
    if server.started:
        text += f'For your own programs: export PGQ_DSN="{server.dsn}"\n'
    if server.stop:
        text += f"To stop the server: {server.stop}\n"
    # The user copies these lines, so they must not be wrapped or parsed as markup.
    console.print(text, end="", soft_wrap=True, markup=False)


def _clean_up(console: Console, server: DemoServer, *, installed: bool, web: bool) -> None:
    if installed:
        # The removal warns that it deletes jobs, but those are the demo's own.
        with collected_warnings():
            _install.migrate(server.dsn, to=BASE, downgrade=True, force=True)
        console.print("Removed the schema pgq_sql.")
    elif web:
        console.print("Dropped the demo's queues. Their finished jobs are kept for one hour.")
    else:
        console.print(f'The empty queue "{QUEUE}" remains. Its finished jobs are kept for one day.')
