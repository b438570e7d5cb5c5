"""Reads payloads from an argument, a file or stdin."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import typer

from ._parsing import Raw, json_value


def read_payload(text: str | None) -> Raw:
    """Parse the PAYLOAD argument, reading stdin if it is `-`."""
    return _parse("{}" if text is None else _read_stdin() if text == "-" else text, "PAYLOAD")


def read_lines(file: str) -> Iterator[Raw]:
    """Parse each non-empty line of a file, or of stdin if `file` is `-`."""
    if file == "-":
        text = _read_stdin()
    else:
        try:
            text = Path(file).read_text(encoding="utf-8-sig")
        except OSError as error:
            reason = f"{file}: {(error.strerror or str(error)).lower()}"
            raise typer.BadParameter(reason, param_hint="--many") from error
        except ValueError as error:  # invalid UTF-8, or NUL in the file name
            raise typer.BadParameter(f"{file}: {error}", param_hint="--many") from error
    # splitlines() would also split at characters that JSON allows inside a string.
    for number, line in enumerate(text.split("\n"), 1):
        if line.strip():
            yield _parse(line, f"line {number}")


def _read_stdin() -> str:
    try:
        # JSON is UTF-8 regardless of the locale. Files from Windows may start with a BOM.
        return sys.stdin.buffer.read().decode("utf-8-sig")
    except UnicodeDecodeError as error:
        raise typer.BadParameter(f"stdin is not UTF-8: {error}", param_hint="PAYLOAD") from error


def _parse(text: str, location: str) -> Raw:
    try:
        return json_value(text)
    except typer.BadParameter as error:
        raise typer.BadParameter(error.message, param_hint=location) from error


def field_values(payloads: Sequence[Raw], field: str, option: str) -> list[str]:
    """Return the value of a top-level string or number field of each payload."""
    keys = []
    for number, payload in enumerate(payloads, 1):
        # Keep numbers exactly as they were written.
        value = json.loads(payload.text, parse_float=str, parse_int=str)
        key = value.get(field) if isinstance(value, dict) else None
        if not isinstance(key, str):
            raise typer.BadParameter(
                f"payload {number} has no string or number field named {field}", param_hint=option
            )
        keys.append(key)
    return keys
