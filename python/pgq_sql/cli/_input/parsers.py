"""Parsers for command-line values."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import NoReturn, get_args

import typer

from ..._db import _json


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
        line = f"line {error.lineno}, " if "\n" in text.rstrip() else ""
        raise typer.BadParameter(
            f"not JSON: {error.msg.removesuffix(' at')} at {line}column {error.colno}"
            + _syntax_hint(error)
        ) from error
    except ValueError as error:
        raise typer.BadParameter(f"not JSON: {error}") from error
    return Raw(text)


def _syntax_hint(error: json.JSONDecodeError) -> str:
    before, rest = error.doc[: error.pos].rstrip(), error.doc[error.pos :]
    if rest.startswith(tuple("'\u2018\u2019\u201c\u201d\u201e")):
        return '. JSON requires straight double quotes (")'
    if rest.startswith(("#", "//", "/*")):
        return ". JSON has no comments"
    if rest.startswith("```"):
        return ". Remove the Markdown fence"
    if rest.startswith(("True", "False", "None")):
        return ". Write true, false or null"
    if re.match(r",\s*([]}]|$)", "," + rest if before.endswith(",") and rest else rest):
        return ". Remove the trailing comma"
    if error.msg == "Extra data" and rest.startswith(("{", "[")):
        return ". For several jobs, use enqueue --many with one value per line"
    if rest and not rest[0].isprintable():
        return f". Remove or escape the invisible character U+{ord(rest[0]):04X}"
    return ""


def json_object(text: str) -> Raw:
    """Validate a JSON object."""
    raw = json_value(text)
    if not text.lstrip().startswith("{"):
        raise typer.BadParameter("not a JSON object")
    return raw


def _reject_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not JSON")


def dumps(value: object) -> str:
    """Encode JSON for the client, passing `Raw` values through unchanged."""
    if isinstance(value, dict):
        return "{" + ",".join(f"{dumps(key)}:{dumps(item)}" for key, item in value.items()) + "}"
    return value.text if isinstance(value, Raw) else _json.dumps(value)


def integer(minimum: int | None = None) -> Callable[[object], int]:
    """Return a parser for integers with an optional minimum."""

    def parse(text: object) -> int:  # typer also passes defaults, which are already ints
        if not re.fullmatch(r"[+-]?[0-9]{1,19}", str(text)):
            raise typer.BadParameter(f"{text} is not an integer of at most 19 digits")
        value = int(str(text))
        if minimum is not None and value < minimum:
            raise typer.BadParameter(f"{text} is less than {minimum}")
        return value

    return parse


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
