"""Prints errors, warnings, notes and progress bars to stderr, and defines the exit codes."""

import shlex
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import NoReturn

import psycopg

from ..._schema import _install
from ...errors import QueueNotFound, VersionMismatch
from ...models import LetterCount
from .._host import current_host, with_host_name
from .values import format_count, single_line

FAILED, USAGE, UNREACHABLE = 1, 2, 3
NO_QUEUES = "no queues yet; create one with: pgq create NAME"

STRAY_DSN = "unexpected connection string. Pass it in quotes after --dsn, or set PGQ_DSN"


def fail(message: str, code: int) -> NoReturn:
    """Print a one-line error and exit with the given code."""
    message = with_host_name(single_line(message))
    print(f"pgq: {message}", file=sys.stderr)
    error = SystemExit(code)
    error.add_note(message)  # for a host that catches it
    raise error


def warn(message: str) -> None:
    """Print a one-line warning."""
    print(f"pgq: warning: {with_host_name(single_line(message))}", file=sys.stderr)


def format_error(error: BaseException) -> str:
    """Format an error's message, detail and hint as one line."""
    diag = getattr(error, "diag", None)
    detail = getattr(error, "detail", None) or getattr(diag, "message_detail", None)
    line = _install.with_hint(error)
    host = current_host.get()
    if host and isinstance(error, VersionMismatch) and error._migration_helps:
        line = line.removesuffix(error.hint or "") + host.migrate_hint
    if not detail:
        return line
    message = (getattr(diag, "message_primary", None) or str(error)).partition("\n")[0].rstrip(".")
    rest = line.removeprefix(message).removeprefix(".").strip()
    if isinstance(error, QueueNotFound) and (name := error._queue) is not None:
        create = host.queue_hint if host else f"Create it with: pgq create {shlex.quote(name)}"
        rest = f"{error._suggestion} {create}"
    return " ".join(f"{message}: {str(detail).rstrip('.')}. {rest}".split())


def is_unreachable(error: BaseException) -> bool:
    """Return whether the error is a connection failure or a server shutdown."""
    if isinstance(error, _install.Unreachable):
        return True
    code = getattr(error, "sqlstate", None)
    return isinstance(error, psycopg.OperationalError) and (
        code is None or code.startswith(("08", "57P"))
    )


def print_note(text: str) -> None:
    """Print a line to stderr, after any buffered output."""
    sys.stdout.flush()
    print(with_host_name(text), file=sys.stderr)


def note_dead_letters(
    counts: Iterable[LetterCount], queue: str | None, hint: str = "See: pgq jobs"
) -> None:
    """Report the dead letters from or in a queue. The dead-letter queue's name follows `hint`."""
    for letters in counts:
        name = letters.dead_letter_queue
        if queue in (None, letters.origin, name) and (letters.count or not letters.exact):
            print_note(
                f"{letters.origin} has {format_count(letters)} dead in the dead-letter queue"
                f" {name}. {hint} {name}"
            )


@contextmanager
def progress(label: str, total: int | None, *, quiet: bool) -> Iterator[Callable[..., None]]:
    """Show a progress bar if stderr is a terminal.

    Yields a function that sets the count, and optionally a note.
    """
    if quiet or not sys.stderr.isatty():
        yield lambda *_: None
        return
    from rich import progress as rich
    from rich.console import Console

    bar_columns = (rich.BarColumn(), rich.MofNCompleteColumn())
    with rich.Progress(
        rich.TextColumn("{task.description}"),
        *(bar_columns if total is not None else (rich.SpinnerColumn(),)),
        rich.TimeElapsedColumn(),
        console=Console(stderr=True, highlight=False),
        redirect_stdout=False,  # stdout may be a pipe or a file
        transient=True,
    ) as bar:
        task = bar.add_task(label, total=total)

        def show(count: int, note: str = "") -> None:
            text = label if total is not None else f"{label}: {count:,}"
            bar.update(task, completed=count, description=f"{text} ({note})" if note else text)

        yield show
