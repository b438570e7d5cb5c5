"""The syntax of the search box: terms such as `queue:mails error:"timed out" order_id=7`."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from difflib import get_close_matches

from starlette.exceptions import HTTPException

from ._filter import JSON_KEYS, KEYS, arguments_in, arguments_json, read_json

_NAME = re.compile(r"(?!https?://)([^\W\d][\w.-]*)([:=])")
"""The start of a term that has a key or an argument name. A URL or a time is a bare value."""
_MISSPELLED = 0.8
"""The similarity from which a word counts as a misspelled key: `qeue` does, `group_id` does not."""
_VALUE = re.compile(r'"((?:[^"\\]|\\.)*)"|(?!")\S*', re.DOTALL)
_CURLY = re.compile(r"[\u201c\u201d\u201e](.*?)[\u201c\u201d](?!\S)", re.DOTALL)
"""A value in the quotation marks that a phone's keyboard types."""
_EXAMPLE = 'error:"timed out"'
_SECOND_VALUE = (
    "The filter already has any_argument, and can have only one. Name the argument, as in"
    " order_id:123, or remove that condition."
)


def parse(text: str, keys: Collection[str], active: Collection[str] = ()) -> dict[str, str]:
    """Return the conditions in `text`, which are limited to `keys` and add to the `active` keys.

    Every term becomes a condition or an error, so a mistake cannot select more jobs.
    """
    found: dict[str, str] = {}
    arguments: dict[str, str] = {}
    follows_error_text = False
    while text := text.lstrip():
        if not (start := _NAME.match(text)):
            _check_bare_value(text, keys, follows_error_text or "any_argument" in found)
            # Only a term that names a key replaces its condition.
            if "any_argument" in active:
                raise HTTPException(400, _SECOND_VALUE)
            found["any_argument"], text = _split_value("any_argument", text)
            if not found["any_argument"]:
                raise HTTPException(400, "The search has quotes without a value.")
            continue
        word, separator = start.groups()
        key = _filter_key(word, separator, keys)
        target, name = (found, key) if key else (arguments, word)
        if name in target:
            raise HTTPException(400, f"The search has {word} more than once.")
        rest = text[start.end() :]
        target[name], text = _split_value(key, rest)
        if not target[name]:
            raise HTTPException(400, f"{start[0]} needs a value directly after it.")
        # In `error:timed out`, the second word belongs to the error and lacks quotes.
        follows_error_text = key == "error_has" and rest.startswith(target[name])
    named = {"arguments": arguments_json(arguments)} if arguments else {}
    check_distinct(found, named)
    return combine(found, named)


def check_distinct(first: dict[str, str], second: dict[str, str]) -> None:
    """Raise status 400 if `combine` would replace a condition of the `first` filter."""
    for key in first.keys() & second.keys():
        old, new = (
            _arguments(one[key]) if key == "arguments" else {key: one[key]}
            for one in (first, second)
        )
        if repeated := [name for name in old if new.get(name, old[name]) != old[name]]:
            raise HTTPException(400, f"The search has {repeated[0]} more than once.")


def combine(active: dict[str, str], added: dict[str, str]) -> dict[str, str]:
    """Return both filters as one. A condition replaces that with the same key or argument name."""
    both = active | added
    if "arguments" in active and "arguments" in added:
        arguments = _arguments(active["arguments"]) | _arguments(added["arguments"])
        both["arguments"] = arguments_json(arguments)
    return both


def _arguments(text: str) -> dict[str, object]:
    try:
        return {**read_json("arguments", text)}
    except (TypeError, ValueError, RecursionError):
        raise HTTPException(400, "arguments must be a JSON object.") from None


def _filter_key(word: str, separator: str, keys: Collection[str]) -> str | None:
    """Return the filter key that starts a term, or None if `word` is the name of an argument."""
    short = {KEYS[key].word: key for key in keys}
    known = {key: key for key in keys} | short
    if separator == ":" and word.lower() in known:
        return known[word.lower()]
    similar = get_close_matches(word.lower(), known, 1, _MISSPELLED)
    if "arguments" in keys and (separator == "=" or not similar):
        return None
    guess = f" Did you mean {similar[0]}?" if similar else ""
    advice = f" For an argument of that name, write {word}=VALUE." if "arguments" in keys else ""
    raise HTTPException(
        400, f"Cannot filter by {word}.{guess} The keys are {', '.join(short)}.{advice}"
    )


def _check_bare_value(text: str, keys: Collection[str], continues_value: bool) -> None:
    """Reject the term without a key at the start of `text`, unless it can be an argument."""
    if "any_argument" not in keys:
        advice = f"This dashboard hides arguments. Write key:value, as in {_EXAMPLE}."
    elif text.startswith("{"):
        advice = 'To search by JSON, write payload:{"order_id": 123}.'
    elif continues_value or text.startswith(":"):
        advice = (
            "Name an argument, as in order_id:123, and put a value that has spaces in quotes,"
            f" as in {_EXAMPLE}."
        )
    else:
        return
    raise HTTPException(400, f"{text.split()[0]} has no key. {advice}")


def _split_value(key: str | None, text: str) -> tuple[str, str]:
    """Return the value at the start of `text`, and the rest. JSON needs no further quotes."""
    if key in JSON_KEYS:
        with suppress(ValueError, RecursionError):
            end = json.JSONDecoder(parse_int=str).raw_decode(text)[1]
            if not text[end : end + 1].strip():
                return text[:end], text[end:]
        return text.strip(), ""  # The filter reports that it is not JSON.
    if value := _CURLY.match(text):
        return value[1], text[value.end() :]
    if not (value := _VALUE.match(text)):
        raise HTTPException(400, f"A closing quote is missing after {text}")
    unquoted = value[0] if value[1] is None else re.sub(r'\\(["\\])', r"\1", value[1])
    return unquoted, text[value.end() :]


def quoted(value: str) -> str:
    """Return a value, in quotes if a term needs them."""
    if re.search(r'[\s"\u201c-\u201e]', value):
        return '"' + re.sub(r'["\\]', r"\\\g<0>", value) + '"'
    return value


def term(key: str, value: str) -> str:
    """Return the text that `parse` reads as this condition."""
    return f"{KEYS[key].word}:{value if key in JSON_KEYS else quoted(value)}"


def argument_term(name: str, value: str) -> str | None:
    """Return the text that `parse` reads as this argument, or None if only JSON can express it."""
    # A name that is or resembles a key needs "=".
    for text in (f"{name}:{quoted(value)}", f"{name}={quoted(value)}"):
        with suppress(HTTPException):
            if parse(text, KEYS) == {"arguments": arguments_json({name: value})}:
                return text
    return None


def argument_terms(arguments: str) -> list[tuple[str, str]]:
    """Return the name and the term of each argument, or nothing if one of them has no term."""
    named = arguments_in(arguments)
    terms = [(name, text) for name in named if (text := argument_term(name, named[name]))]
    return terms if len(terms) == len(named) else []


def completions(keys: Iterable[str], values: Mapping[str, Iterable[str]]) -> dict[str, str]:
    """Return each key with its description, and a term for each of the known `values`."""
    words = {term(key, ""): KEYS[key].description for key in keys}
    return words | {term(key, value): "" for key in values for value in values[key]}
