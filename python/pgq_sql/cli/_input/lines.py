"""Reads text from a file or stdin in bounded memory.

The text is UTF-8, UTF-16 or UTF-32, regardless of the locale. Lines end with LF, CRLF or CR.
"""

import codecs
import io
import json
import sys
from collections.abc import Callable, Iterator
from contextlib import nullcontext
from pathlib import Path

import typer

CHUNK = 1 << 16
MAX_LENGTH = 1 << 24
"""The number of characters up to which a line is always read."""

Limit = Callable[[], int]
"""Returns a higher limit. It is called only once a line exceeds the limit, so it may be slow."""
_MAX_PAYLOAD = "the queue's max_payload"

_INVALID = "\udcff"
"""Replaces undecodable bytes. No valid input decodes to a surrogate."""
codecs.register_error("pgq_sql.mark", lambda error: (_INVALID, error.end))

_ARCHIVES = {b"\x1f\x8b": "gzip", b"PK\x03\x04": "zip", b"\x28\xb5\x2f\xfd": "zstd"}


def numbered_lines(
    file: str, limit: Limit = lambda: 0, setting: str = _MAX_PAYLOAD
) -> Iterator[tuple[int, str]]:
    """Yield the number and text of each non-blank line of a file, or of stdin if `file` is `-`.

    Raises a usage error for an unreadable file, invalid bytes or a line that is too long. For the
    last, the error advises raising `setting`.
    """
    number, line = 1, _Buffer(limit, setting)
    for chunk in _chunks(file):
        *ends, rest = chunk.split("\n")
        for end in ends:
            line.add(end, f"line {number}")
            if (text := line.take()).strip():
                yield number, text
            number += 1
        line.add(rest, f"line {number}")
    if (text := line.take()).strip():
        yield number, text


def read_text(file: str, limit: Limit = lambda: 0) -> str:
    """Return the whole text. The limit applies to all lines together."""
    text = _Buffer(limit, _MAX_PAYLOAD)
    for chunk in _chunks(file):
        text.add(chunk, _name(file))
    return text.take()


class _Buffer:
    """Collects text up to a limit."""

    def __init__(self, limit: Limit, setting: str) -> None:
        self._setting = setting
        self._limit, self._maximum = limit, MAX_LENGTH
        self._parts: list[str] = []
        self._length = 0

    def add(self, text: str, location: str) -> None:
        self._length += len(text)
        if self._length > self._maximum:
            self._maximum = max(self._maximum, self._limit())
            if self._length > self._maximum:
                raise typer.BadParameter(
                    f"{location} is too large: it has more than {self._maximum:,} characters. "
                    f"Store the data elsewhere, or raise {self._setting}"
                )
        self._parts.append(text)

    def take(self) -> str:
        text = "".join(self._parts)
        self._parts, self._length = [], 0
        # Concatenated files have a byte order mark at the start of a later line.
        return text.removeprefix("\ufeff")


def _name(file: str) -> str:
    return "stdin" if file == "-" else file


def _chunks(file: str) -> Iterator[str]:
    """Yield the decoded text in pieces, with LF as the line end."""
    blocks = _blocks(file)
    block = next(blocks, b"")
    for magic, kind in _ARCHIVES.items():
        if block.startswith(magic):
            raise typer.BadParameter(f"{_name(file)} is compressed with {kind}: decompress it")
    encoding = json.detect_encoding(block).removesuffix("-sig")
    decoder = io.IncrementalNewlineDecoder(
        codecs.getincrementaldecoder(encoding)("pgq_sql.mark"), translate=True
    )
    number = 1
    while block:
        following = next(blocks, b"")
        text, invalid, _ = decoder.decode(block, final=not following).partition(_INVALID)
        yield text
        number += text.count("\n")
        if invalid:
            hint = ". If it is Windows-1252 or Latin-1, convert it with: iconv -f cp1252 -t utf-8"
            raise typer.BadParameter(
                f"line {number} of {_name(file)} is not {encoding.upper()}"
                + (hint if encoding == "utf-8" else "")
            )
        block = following


def _blocks(file: str) -> Iterator[bytes]:
    if file == "-" and not sys.stdin:
        raise typer.BadParameter("stdin is closed")
    try:
        with nullcontext(sys.stdin.buffer) if file == "-" else Path(file).open("rb") as stream:
            # A short read is the last one. On a terminal, another would wait for a second Ctrl-D.
            while len(block := stream.read(CHUNK)) == CHUNK:
                yield block
            yield block
    except (OSError, ValueError) as error:  # ValueError: NUL in the file name
        reason = getattr(error, "strerror", None) or str(error)
        raise typer.BadParameter(f"cannot read {_name(file)}: {reason.lower()}") from error
