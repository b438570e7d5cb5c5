"""The other readings of a search that was rejected or found nothing, most likely first.

A reading has a label, which completes the words "Search for", and a filter.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress

from starlette.exceptions import HTTPException

from . import _spellings
from ._filter import KEYS, arguments_in, with_argument, without
from ._search_box import argument_term, combine, parse, quoted, term

Reading = tuple[str, dict[str, str]]

_PLACES = {
    "external_id": "as an external id",
    "dedup_key": "as a dedup key",
    "any_argument": "in any argument",
    "error_has": "in errors",
    "task": "as a task",
}
_NAMES = ("task", "error_has", "external_id", "dedup_key", "group_key", "worker", "reason", "queue")
"""The keys whose values are free text, apart from arguments."""
_SPACED_SEPARATOR = re.compile(r"\s*([:=])\s*")
_WORD = re.compile(r'(?:"(?:[^"\\]|\\.)*"|\S)+')
_UNQUOTED = re.compile(r'(?<!\S)([\w.-]+[:=])([^\s"{]+(?: +[^\s":=]+(?!\S))+)')
"""A term, and the words without a key that follow it."""


def of_rejected(text: str, active: dict[str, str]) -> Iterator[Reading]:
    """Yield the readings of a text such as `order 123` or `order_id: 123`."""
    yield from _whole(active, text)
    yield from _placed(active, "external_id", text)
    for label, corrected, may_vary in _corrections(text):
        # The text can have another fault.
        with suppress(HTTPException):
            added = parse(corrected, KEYS)
            conditions, note = combine(active, added), ""
            if "any_argument" in added and "any_argument" in active:
                label = label or _label("any_argument", added["any_argument"])
                note = f' instead of "{active["any_argument"]}"'
            if label:
                yield label + note, conditions
            if may_vary:
                yield from ((other + note, found) for other, found in _variations(conditions))


def _whole(others: dict[str, str], text: str) -> Iterator[Reading]:
    """Yield the readings of a text as one value. They come first, so that no limit omits them."""
    for key in ("error_has", "any_argument"):
        yield from _placed(others, key, text.strip())


def _corrections(text: str) -> Iterator[tuple[str, str, bool]]:
    """Yield a label, a corrected text, and whether the text's own readings are worth trying."""
    # An argument can have the name of a key, as in `state:CA`.
    for known in KEYS.values():
        if (argument := re.sub(rf"(?<!\S)({known.word}):", r"\1=", text)) != text:
            yield argument, argument, False
    yield "", text, True
    if (joined := _SPACED_SEPARATOR.sub(r"\1", text)) != text:
        yield joined, joined, True
    if (whole := _UNQUOTED.sub(_with_quotes, joined)) != joined:
        yield whole, whole, True
    yield from _without_bare_words(text)


def _without_bare_words(text: str) -> Iterator[tuple[str, str, bool]]:
    """Like `_corrections`, for a text with several words that have no key."""
    words = _WORD.findall(text)
    named = [word for word in words if ":" in word or "=" in word]
    bare = [word.strip('"') for word in words if word not in named]
    if len(bare) > 1:
        phrase = _spellings.plain(" ".join(bare))
        for key, value in [
            ("any_argument", bare[-1].removeprefix("#")),
            ("any_argument", phrase),
            ("error_has", phrase),
        ]:
            corrected = " ".join([*named, term(key, value)])
            yield _label(key, value), corrected, (key, value) == ("any_argument", phrase)


def usual_of_rejected(text: str, active: dict[str, str]) -> Iterator[Reading]:
    """Yield the readings of a rejected text to offer if no reading finds a job."""
    joined = _SPACED_SEPARATOR.sub(r"\1", text)
    corrections = [(joined, joined, True)] if joined != text else _without_bare_words(text)
    for label, corrected, _ in corrections:
        with suppress(HTTPException):  # The text has another fault.
            yield label, combine(active, parse(corrected, KEYS))


def usual_of_unmatched(active: dict[str, str]) -> Iterator[Reading]:
    """Yield the readings of a filter to offer if no reading finds a job."""
    arguments = arguments_in(active.get("arguments", "{}"))
    if value := active.get("any_argument"):
        for key in ("error_has", "task"):
            yield from _placed(without(active, "any_argument"), key, value)
    elif len(arguments) == 1:
        yield from _placed(without(active, "arguments"), "any_argument", *arguments.values())


def _with_quotes(found: re.Match[str]) -> str:
    return found[1] + quoted(_spellings.plain(found[2]))


def of_unmatched(active: dict[str, str]) -> Iterator[Reading]:
    """Yield the readings of a filter. Each keeps the conditions that it does not read anew."""
    # The URL has only the filter, so the order of the terms and their separator are unknown.
    arguments = arguments_in(active.get("arguments", "{}"))
    value, others = active.get("any_argument", ""), without(active, "any_argument")
    if arguments:
        for separator in ":=":
            terms = " ".join(f"{name}{separator}{one}" for name, one in arguments.items())
            for text in (f"{terms} {value}", f"{value} {terms}"):
                yield from _whole(without(others, "arguments"), text)
    yield from _variations(active)
    for key in ("task", "group_key", "worker", "reason"):
        if key in active:
            yield from _whole(without(active, key), term(key, active[key]))


def _variations(active: dict[str, str]) -> Iterator[Reading]:
    """Yield the readings that join, move or respell a value of the filter."""
    arguments = arguments_in(active.get("arguments", "{}"))
    value, others = active.get("any_argument", ""), without(active, "any_argument")
    if value:
        # The search box reads `name:Ada Lovelace` as two conditions.
        for name, start in reversed(arguments.items()):
            yield _argument(others, name, _spellings.plain(f"{start} {value}"))
        for key in _NAMES:
            if key in active:
                yield _condition(others, key, _spellings.plain(f"{active[key]} {value}"))
        for spelling in _spellings.of_id(value):
            yield from _placed(others, "external_id", spelling)
        for spelling in _spellings.of_argument(value):
            yield _label("any_argument", spelling), active | {"any_argument": spelling}
        for key in ("error_has", "task", "dedup_key"):
            yield from _placed(others, key, _spellings.plain(value))
    for name, wanted in reversed(arguments.items()):
        yield from (_argument(active, name, one) for one in _spellings.of_argument(wanted))
    if len(arguments) == 1:
        ((name, wanted),) = arguments.items()
        others = without(active, "arguments")
        for key in ("any_argument", "external_id"):
            yield from _placed(others, key, _spellings.plain(wanted))
        # The search box reads an id such as `order:123` as an argument.
        for key in ("external_id", "dedup_key", "any_argument"):
            yield from _placed(others, key, f"{name}:{wanted}")
    for key in (*_NAMES, "state"):
        if key in active:
            yield from (_condition(active, key, one) for one in _spellings.of_name(active[key]))


def _argument(others: dict[str, str], name: str, value: str) -> Reading:
    return argument_term(name, value) or f'"{value}" as {name}', with_argument(others, name, value)


def _condition(others: dict[str, str], key: str, value: str) -> Reading:
    return term(key, value), others | {key: value}


def _placed(others: dict[str, str], key: str, value: str) -> Iterator[Reading]:
    """Yield the search for a value under another key, unless that would replace a condition."""
    if value and key not in others:
        yield _label(key, value), others | {key: value}


def _label(key: str, value: str) -> str:
    return f'"{value}" {_PLACES[key]}'
