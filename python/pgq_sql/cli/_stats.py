"""`pgq stats` and `pgq top`."""

from __future__ import annotations

import time
from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Annotated

import psycopg
import typer

from .._schema import _install
from ..client import Client
from ..client._views import all_stats
from ..models import QueueState
from ._base import AsJson, Dsn, Schema, format_error, is_unreachable, open_client
from ._inspect import NO_QUEUES
from ._output import print_json
from ._tables import UNKNOWN, build_table, console, print_table

if TYPE_CHECKING:
    from rich.console import RenderableType

HEADINGS = (
    "queue",
    "ready",
    "scheduled",
    "waiting",
    "suspended",
    "running",
    "dead",
    "oldest",
    "done /min",
    "dead /min",
    "note",
)

REFRESH = 1.0
"""The refresh interval of `top`, in seconds."""


def stats(
    queue: Annotated[list[str] | None, typer.Argument(help="Queue names. Default: all.")] = None,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Count the jobs of each queue by state. Counts of large queues are lower bounds."""
    with open_client(dsn, schema, "observer") as client:
        found = [client.queue_stats(name) for name in queue] if queue else all_stats(client)
    if as_json:
        print_json(found)
    else:
        print_table(HEADINGS, map(_row, found), if_empty=NO_QUEUES)


def _row(item: QueueState) -> list[object]:
    return [
        item.queue,
        item.ready,
        item.scheduled,
        item.waiting,
        item.suspended,
        item.running,
        item.dead,
        _whole_seconds(item.oldest_ready),
        UNKNOWN if item.done_last_minute is None else item.done_last_minute,
        item.dead_last_minute,
        _note(item.paused, item.exact),
    ]


def _note(paused: bool, exact: bool) -> str:
    return ", ".join(["paused"] * paused + ["at least"] * (not exact))


def _whole_seconds(span: timedelta | None) -> timedelta | None:
    return None if span is None else timedelta(seconds=span // timedelta(seconds=1))


def top(
    once: Annotated[bool, typer.Option("--once", help="Print the table once and exit.")] = False,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Show the statistics of all queues, refreshed every second until Ctrl-C."""
    with open_client(dsn, schema, "observer") as client:
        found = all_stats(client)
        if as_json:
            print_json(found)
            return
        output = console()
        if once or not output.is_terminal:
            print_table(HEADINGS, _rows_with_total(found))
            return
        from rich.live import Live

        try:
            with Live(
                _frame(found, output.width), console=output, screen=True, auto_refresh=False
            ) as live:
                while True:
                    time.sleep(REFRESH)
                    found, warning = _refresh(client, found)
                    live.update(_frame(found, output.width, warning), refresh=True)
        except KeyboardInterrupt:
            return


def _refresh(client: Client, previous: list[QueueState]) -> tuple[list[QueueState], str]:
    """Return new statistics, or the previous ones and a warning if the database is unreachable."""
    try:
        return all_stats(client), ""
    except psycopg.Error as error:
        if not is_unreachable(error):
            raise
        return previous, f"database unreachable, retrying: {format_error(error)}"


def _frame(found: Sequence[QueueState], width: int, warning: str = "") -> RenderableType:
    from rich.console import Group
    from rich.text import Text

    now = f"{datetime.now().astimezone():%Y-%m-%d %H:%M:%S}   Press Ctrl-C to exit"
    return Group(
        Text(warning or now, style="red" if warning else "dim"),
        build_table(HEADINGS, _rows_with_total(found), width),
    )


def _rows_with_total(found: Sequence[QueueState]) -> list[list[object]]:
    ages = [item.oldest_ready for item in found if item.oldest_ready is not None]
    done = [item.done_last_minute for item in found if item.done_last_minute is not None]
    total: list[object] = [
        "all",
        sum(item.ready for item in found),
        sum(item.scheduled for item in found),
        sum(item.waiting for item in found),
        sum(item.suspended for item in found),
        sum(item.running for item in found),
        sum(item.dead for item in found),
        _whole_seconds(max(ages, default=None)),
        sum(done) if done else UNKNOWN,
        sum(item.dead_last_minute for item in found),
        _note(False, all(item.exact for item in found)),
    ]
    return [*map(_row, found), total]
