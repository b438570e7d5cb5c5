"""Parsers for command-line values."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import NoReturn, get_args

import typer

from ..._db import _json
from ..._sql_interface._options import UNLIMITED

_INTEGER = re.compile(r"[+-]?[0-9]{1,19}")


@dataclass(frozen=True, slots=True)
class Raw:
    """Validated JSON text. It is sent unparsed, so that numbers keep their full precision."""

    text: str


def json_value(text: str) -> Raw:
    """Validate a JSON value, rejecting anything that jsonb cannot store."""
    try:
        # Parsing numbers as strings avoids Python's limits on their size.
        value = json.loads(text, parse_constant=_reject_constant, parse_float=str, parse_int=str)
        _json.dumps(value)
    except RecursionError as error:
        raise typer.BadParameter("the JSON value is nested too deeply") from error
    except json.JSONDecodeError as error:
        raise typer.BadParameter(_describe(error)) from error
    except MemoryError:
        raise typer.BadParameter(too_large(text)) from None
    except ValueError as error:
        raise typer.BadParameter(f"not JSON: {error}") from error
    return Raw(text)


def syntax_error(line: str) -> str | None:
    """Return why a line is not JSON. The values are not kept, so this needs little memory."""
    try:
        _SYNTAX.decode(line)
    except json.JSONDecodeError as error:
        return _describe(error)
    except ValueError as error:
        return f"not JSON: {error}"
    except (RecursionError, MemoryError):  # the server has its own limits
        pass
    return None


def too_large(text: str) -> str:
    """Return the message for a value that does not fit in memory."""
    return (
        f"out of memory: the JSON value of {len(text):,} characters is too large. "
        "Split it, or store the data elsewhere"
    )


def _describe(error: json.JSONDecodeError) -> str:
    line = f"line {error.lineno}, " if "\n" in error.doc.rstrip() else ""
    return f"not JSON: {error.msg.removesuffix(' at')} at {line}column {error.colno}"


def json_object(text: str) -> Raw:
    """Validate a JSON object."""
    raw = json_value(text)
    if not text.lstrip().startswith("{"):
        raise typer.BadParameter("not a JSON object")
    return raw


def with_unique_keys(raw: Raw, option: str | None = None) -> Raw:
    """Reject an object with two values for one key, of which jsonb would keep only the last."""

    def check(pairs: list[tuple[str, object]]) -> dict[str, object]:
        members: dict[str, object] = {}
        for key, value in pairs:
            if members.setdefault(key, value) != value:
                raise typer.BadParameter(f"key {key!r} can have only one value", param_hint=option)
        return members

    # As bytes, a number keeps all its digits, and equals neither a string nor a boolean.
    json.loads(raw.text, object_pairs_hook=check, parse_float=str.encode, parse_int=str.encode)
    return raw


def _reject_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not JSON")


_SYNTAX = json.JSONDecoder(
    object_hook=len, parse_constant=_reject_constant, parse_float=len, parse_int=len
)


def dumps(value: object) -> str:
    """Encode JSON for the client, passing `Raw` values through unchanged."""
    if isinstance(value, dict):
        return "{" + ",".join(f"{dumps(key)}:{dumps(item)}" for key, item in value.items()) + "}"
    return value.text if isinstance(value, Raw) else _json.dumps(value)


def integer(minimum: int | None = None) -> Callable[[object], int]:
    """Return a parser for integers with an optional minimum."""

    def parse(text: object) -> int:  # typer also passes defaults, which are already ints
        if not _INTEGER.fullmatch(str(text)):
            raise typer.BadParameter(f"{text} is not an integer of at most 19 digits")
        value = int(str(text))
        if minimum is not None and value < minimum:
            raise typer.BadParameter(f"{text} is less than {minimum}")
        return value

    return parse


def limit(text: str) -> int:
    """Parse a limit of groups: an integer, or the word unlimited."""
    if text.lower() == "unlimited":
        return UNLIMITED
    if not _INTEGER.fullmatch(text):
        raise typer.BadParameter(f"{text} is neither an integer of at most 19 digits nor unlimited")
    return int(text)


def size(text: str) -> int:
    """Parse a size such as `500MB`, `512Mi` or `1.5G`. As in PostgreSQL, 1 kB is 1024 bytes."""
    found = re.fullmatch(r"([0-9]{1,12}(?:\.[0-9]+)?) ?([kmgt])i?b?", text.strip().lower())
    if not found or not (count := int(float(found[1]) * 1024 ** " kmgt".index(found[2]))):
        raise typer.BadParameter(f"{text} is not a size such as 500MB or 2GB")
    return count


def jitter(text: str) -> tuple[float, float]:
    """Parse a range such as `0.8,1.2`."""
    try:
        low, high = map(float, text.split(","))
    except ValueError as error:
        raise typer.BadParameter(f"{text} is not a range such as 0.8,1.2") from error
    return low, high


def one_of(literal: object) -> Callable[[str], str]:
    """Return a parser that accepts the values of a Literal type."""
    choices = get_args(literal)

    def parse(text: str) -> str:
        if text not in choices:
            raise typer.BadParameter(f"{text} is not one of {', '.join(choices)}")
        return text

    return parse
