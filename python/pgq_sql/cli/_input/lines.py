"""Reads text from a file or stdin in bounded memory.

The text is UTF-8, UTF-16 or UTF-32, regardless of the locale. Lines end with LF, CRLF or CR.
"""

import io
import json
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from itertools import count
from pathlib import Path
from typing import Any

import typer

MAX_LENGTH = 1 << 24
"""The number of characters up to which a line is always read."""

Limit = Callable[[], int]
"""Returns a higher limit. It is called only once a line exceeds the limit, so it may be slow."""
_MAX_PAYLOAD = "the queue's max_payload"


def numbered_lines(
    file: str, limit: Limit = lambda: 0, setting: str = _MAX_PAYLOAD
) -> Iterator[tuple[int, str]]:
    """Yield the number and text of each non-blank line of a file, or of stdin if `file` is `-`.

    Raises a usage error for an unreadable file, invalid bytes or a line that is too long. For the
    last, the error advises raising `setting`.
    """
    limit = cache(limit)
    with _opened(file) as stream:
        for number in count(1):
            if not (line := _read(stream.readline, "\n", limit, f"line {number}", setting)):
                return
            # Concatenated files have a byte order mark at the start of a later line.
            if (text := line.removeprefix("\ufeff").removesuffix("\n")).strip():
                yield number, text


def read_stdin(limit: Limit = lambda: 0) -> str:
    """Return the whole text. The limit applies to all lines together."""
    with _opened("-") as stream:
        return _read(stream.read, "", limit, "stdin", _MAX_PAYLOAD)


def _read(read: Callable[[int], str], end: str, limit: Limit, location: str, setting: str) -> str:
    """Read up to the limit, towards which a final `end` does not count."""
    text = read(MAX_LENGTH + 1)
    if len(text.removesuffix(end)) > MAX_LENGTH:
        maximum = max(MAX_LENGTH, limit())
        text += read(maximum - MAX_LENGTH)
        if len(text.removesuffix(end)) > maximum:
            raise typer.BadParameter(
                f"{location} is too large: it has more than {maximum:,} characters. "
                f"Store the data elsewhere, or raise {setting}"
            )
    return text


@contextmanager
def _opened(file: str) -> Iterator[io.TextIOWrapper]:
    name = "stdin" if file == "-" else file
    if file == "-" and (not sys.stdin or sys.stdin.closed):
        raise typer.BadParameter("stdin is closed")
    try:
        binary: Any = sys.stdin.buffer if file == "-" else Path(file).open("rb")  # noqa: SIM115
        # One read of a pipe can return too few bytes for the detection, and a second buffer waits
        # for more. On a terminal, it would wait for a second Ctrl-D.
        binary = binary if binary.isatty() else io.BufferedReader(binary)
        with io.TextIOWrapper(binary, json.detect_encoding(binary.peek(4))) as stream:
            yield stream
    except UnicodeError as error:
        raise typer.BadParameter(
            f"{name} is not text in UTF-8, UTF-16 or UTF-32: convert or decompress it"
        ) from error
    except OSError as error:
        reason = error.strerror or str(error)
        raise typer.BadParameter(f"cannot read {name}: {reason.lower()}") from error
