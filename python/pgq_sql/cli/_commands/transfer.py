"""Commands that export and import queues with their jobs."""

import sys
from collections.abc import Callable, Iterator
from itertools import repeat
from typing import Annotated

import typer

from ...errors import InvalidArgument
from .._command import Invocation, Result, command
from .._input.lines import MAX_LENGTH, numbered_lines
from .._input.options import integer_option
from .._input.parsers import syntax_error
from .._input.payloads import ONE_PER_LINE
from .._operations.changes import record_counts
from .._output.messages import FAILED, fail, progress
from .._output.values import escape


@command("admin", as_json=Annotated[bool, typer.Option("--json", help="Show no progress bar.")])
def export(
    ctx: Invocation,
    queues: Annotated[
        list[str] | None, typer.Argument(metavar="QUEUE", help="Queue names. Default: all.")
    ] = None,
) -> None:
    """Write queues and their jobs to stdout.

    The output is JSON Lines, from one snapshot. It includes the queues' dead letters, schedules and
    subscriptions.
    """
    client = ctx.client
    with progress("lines written", None, quiet=ctx.as_json or sys.stdout.isatty()) as show:
        try:
            for number, line in enumerate(client.export_jobs(queues or None), 1):
                # PostgreSQL escapes only the C0 controls.
                _write_utf8(f"{escape(line)}\n")
                show(number)
            sys.stdout.flush()
        except BrokenPipeError:
            raise
        except OSError as error:
            fail(f"cannot write the export: {error.strerror}", FAILED)


def _write_utf8(text: str) -> None:
    if hasattr(sys.stdout, "buffer"):
        sys.stdout.buffer.write(text.encode())
    else:  # a host has redirected the output to a StringIO
        sys.stdout.write(text)


@command("admin")
def import_(
    ctx: Invocation,
    file: Annotated[str, typer.Argument(metavar="FILE", help="An export, or - to read stdin.")],
    max_line: Annotated[
        int, integer_option("Maximum number of characters in a line.", minimum=MAX_LENGTH)
    ] = MAX_LENGTH,
) -> Result:
    """Import the output of export.

    The import is one transaction, and can be repeated. The jobs get new ids, and new schedules are
    paused.
    """
    client = ctx.client
    with progress("lines read", None, quiet=ctx.as_json) as show:
        counts = client.import_jobs(_lines(file, max_line, show))
    kept = "Existing queues kept their settings. Ready jobs were added behind their backlog."
    table = record_counts(counts)
    return Result(counts, (table, kept) if counts["existing_queue"] else table)


def _lines(file: str, max_line: int, show: Callable[[int], None]) -> Iterator[str]:
    """Yield every line, including blank ones, so that the server's line numbers match the file."""
    previous = 0
    for number, line in numbered_lines(file, lambda: max_line, "--max-line"):
        # The server would name the line, but not the cause.
        if cause := syntax_error(line):
            raise InvalidArgument(f"line {number}: {cause}. {ONE_PER_LINE}")
        yield from repeat("", number - previous - 1)
        yield line
        previous = number
        show(number)
