"""The searches that the Jobs page offers after a search that was rejected or found nothing.

They are only links. The search box does not guess, because its filter can select jobs to change.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection
from contextlib import suppress

from starlette.exceptions import HTTPException

from ._search_box import combine, parse, term

Alternatives = dict[str, dict[str, str]]
"""The filter for each label. A label completes the words "Search for"."""

_PLACES = {"any_argument": "in any argument", "error_has": "in errors", "task": "as a task"}
_SPACED_SEPARATOR = re.compile(r"\s*([:=])\s*")
_WORD = re.compile(r'(?:"(?:[^"\\]|\\.)*"|\S)+')


def for_rejected(text: str, active: dict[str, str], keys: Collection[str]) -> Alternatives:
    """Return the readings of a text such as `order 123` or `order_id: 123`."""
    with suppress(HTTPException):
        parse(text, keys)
        return {}  # The fault is in a value, and not in the syntax.
    alternatives = {}
    for label, reading in _readings(text).items():
        with suppress(HTTPException):  # The text has another fault, or the key is hidden.
            alternatives[label] = combine(active, parse(reading, keys))
    return alternatives


def _readings(text: str) -> dict[str, str]:
    """Return corrected texts by their labels. Each keeps the terms that have a key."""
    if (joined := _SPACED_SEPARATOR.sub(r"\1", text)) != text:
        return {joined: joined}
    words = _WORD.findall(text)
    named = [word for word in words if ":" in word or "=" in word]
    bare = [word.strip('"') for word in words if word not in named]
    if len(bare) < 2:
        return {}
    value, phrase = bare[-1].removeprefix("#"), " ".join(bare)
    return {
        _label(key, wanted): " ".join([*named, term(key, wanted)])
        for key, wanted in [
            ("any_argument", value),
            ("any_argument", phrase),
            ("error_has", phrase),
        ]
    }


def for_unmatched(active: dict[str, str]) -> Alternatives:
    """Return searches for the value of an argument in other places."""
    others = dict(active)
    if value := others.pop("any_argument", None):
        places = ["error_has", "task"]
    elif value := _only_value(others.pop("arguments", "{}")):
        places = ["any_argument"]
    else:
        return {}
    return {_label(key, value): others | {key: value} for key in places if key not in others}


def _only_value(arguments: str) -> str | None:
    """Return the string or number in a JSON object that has one member."""
    match json.loads(arguments, parse_int=str, parse_float=str, object_pairs_hook=list):
        case [(_, str(value))]:
            return value
    return None


def _label(key: str, value: str) -> str:
    return f'"{value}" {_PLACES[key]}'
