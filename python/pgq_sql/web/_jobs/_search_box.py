"""The syntax of the search box: terms such as `queue:mails error:"timed out"`."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from difflib import get_close_matches

from starlette.exceptions import HTTPException

from ._filter import JSON_KEYS, KEYS

_WORD = re.compile(r"[^\s:]*")
_VALUE = re.compile(r'"((?:[^"\\]|\\.)*)"|(?!")\S*', re.DOTALL)
_CURLY = re.compile(r"[\u201c\u201d\u201e](.*?)[\u201c\u201d](?!\S)", re.DOTALL)
"""A value in the quotation marks that a phone's keyboard types."""
_EXAMPLE = 'error:"timed out"'


def parse(text: str, keys: Iterable[str]) -> dict[str, str]:
    """Return the conditions in `text`. A term can name one of `keys` or its short form."""
    short = {KEYS[key].word: key for key in keys}
    known = {key: key for key in short.values()} | short
    found: dict[str, str] = {}
    while text := text.lstrip():
        word = _WORD.findall(text)[0]
        if not word or not text.startswith(f"{word}:"):
            raise HTTPException(
                400,
                f"{text.split()[0]} has no key. Write key:value, and put a value that has spaces"
                f" in quotes, as in {_EXAMPLE}.",
            )
        if (key := known.get(word.lower())) is None:
            guess = "".join(f" Did you mean {one}?" for one in get_close_matches(word, short, 1))
            raise HTTPException(
                400, f"Cannot filter by {word}.{guess} The keys are {', '.join(short)}."
            )
        if key in found:
            raise HTTPException(400, f"The search has {word} more than once.")
        found[key], text = _split_value(key, text[len(word) + 1 :])
        if not found[key]:
            raise HTTPException(400, f"{word}: needs a value directly after the colon.")
    return found


def _split_value(key: str, text: str) -> tuple[str, str]:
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


def term(key: str, value: str) -> str:
    """Return the text that `parse` reads as this condition."""
    if key not in JSON_KEYS and re.search(r'[\s"\u201c-\u201e]', value):
        value = '"' + re.sub(r'["\\]', r"\\\g<0>", value) + '"'
    return f"{KEYS[key].word}:{value}"


def completions(keys: Iterable[str], values: Mapping[str, Iterable[str]]) -> dict[str, str]:
    """Return each key with its description, and a term for each of the known `values`."""
    words = {term(key, ""): KEYS[key].description for key in keys}
    return words | {term(key, value): "" for key in values for value in values[key]}
