"""Commands that export and import queues with their jobs."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable, Iterator
from itertools import repeat
from typing import Annotated

import typer

from .._controls import CONTROLS
from .._schema import _install
from ._base import FAILED, AsJson, Dsn, Schema, fail, open_client
from ._lines import MAX_LENGTH, numbered_lines
from ._options import integer_option
from ._output import print_json, progress
from ._tables import print_table


def export(
    queues: Annotated[
        list[str] | None, typer.Argument(metavar="QUEUE", help="Queue names. Default: all.")
    ] = None,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: Annotated[bool, typer.Option("--json", help="Show no progress bar.")] = False,
) -> None:
    """Write queues and their jobs to stdout as JSON Lines, from one snapshot."""
    with (
        open_client(dsn, schema, "admin") as client,
        progress("lines written", None, quiet=as_json or sys.stdout.isatty()) as show,
    ):
        try:
            for number, line in enumerate(client.export_jobs(queues or None), 1):
                # PostgreSQL escapes only the C0 controls.
                text = CONTROLS.sub(lambda found: json.dumps(found[0])[1:-1], line)
                sys.stdout.buffer.write(f"{text}\n".encode())
                show(number)
            sys.stdout.flush()
        except BrokenPipeError:
            raise
        except OSError as error:
            fail(f"cannot write the export: {error.strerror}", FAILED)
    for kind, count in json.loads(line)["omitted"].items():
        if count:
            print(f"pgq: {kind} are not exported ({count} omitted)", file=sys.stderr)


def import_(
    file: Annotated[str, typer.Argument(metavar="FILE", help="An export, or - to read stdin.")],
    max_line: Annotated[
        int, integer_option("Maximum number of characters in a line.", minimum=MAX_LENGTH)
    ] = MAX_LENGTH,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Import the output of pgq export in one transaction. The jobs get new ids."""
    with (
        open_client(dsn, schema, "admin") as client,
        progress("lines read", None, quiet=as_json) as show,
    ):
        counts = client.import_jobs(_lines(file, max_line, show))
    if as_json:
        print_json(counts)
        return
    print_table(("item", "count"), [pair for pair in counts.items() if pair[1]])
    if counts["existing_queue"]:
        print("Existing queues kept their settings. Ready jobs were added behind their backlog.")


def _lines(file: str, max_line: int, show: Callable[[int], None]) -> Iterator[str]:
    """Yield every line, including blank ones, so that the server's line numbers match the file."""
    previous = 0
    try:
        for number, line in numbered_lines(file, lambda: max_line):
            yield from repeat("", number - previous - 1)
            yield line
            previous = number
            show(number)
    except typer.BadParameter as error:
        error.message = error.message.replace("the queue's max_payload", "--max-line")
        raise
