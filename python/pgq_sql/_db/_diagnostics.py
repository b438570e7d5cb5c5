"""Escapes errors, worker labels and progress for a database that cannot store them.

These arguments only describe a run, so an escaped value is better than a failed call. Payloads,
results and keys are never changed.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

ERROR_LENGTH = 8192
"""The length to which the schema truncates an error. SQL_ASCII counts it in bytes."""
LABEL_BYTES = 200

_NON_ASCII = re.compile(r"[^\x00-\x7f]")
# Python's EUC_JP has these characters, but the server's does not.
_NOT_IN_EUC_JP = frozenset("\xa2\xa3\xa5\xa6\xac\u2016\u203e\u2212\u301c")


def codec_of(encoding: str) -> str:
    """Return Python's name for a server encoding. SQL_ASCII is read as UTF-8."""
    return encoding.replace("SQL_ASCII", "UTF8").replace("WIN", "cp").replace("KOI8", "koi8_")


def can_store(text: str, encoding: str) -> bool:
    """Whether the server is certain to accept a text. In an EUC encoding, it accepts more."""
    if text.isascii() or encoding in ("UTF8", "SQL_ASCII"):
        return True
    if encoding == "EUC_JIS_2004" or (encoding == "EUC_JP" and _NOT_IN_EUC_JP & set(text)):
        return False
    codec = codec_of(encoding)
    try:
        # Python's EUC_KR spells a missing syllable with eight bytes, and the server does not.
        return all(len(character.encode(codec)) < 8 for character in set(text))
    except (UnicodeEncodeError, LookupError):  # Python has no EUC_TW
        return False


def may_need_escaping(values: Mapping[str, object]) -> bool:
    """Whether the result of `escaped` depends on the encoding."""
    return any(
        isinstance(item, str) and not item.isascii()
        for name, value in values.items()
        if name in _ESCAPES
        for item in (value if isinstance(value, list) else [value])
    )


def escaped(values: Mapping[str, object], encoding: str) -> dict[str, object]:
    """Return a call's arguments with the descriptive ones escaped for the server encoding."""

    def escape(name: str, value: object) -> object:
        if isinstance(value, list):
            return [escape(name, item) for item in value]
        return _ESCAPES[name](value, encoding) if isinstance(value, str) else value

    return {name: escape(name, one) if name in _ESCAPES else one for name, one in values.items()}


def _escape(text: str, encoding: str, prefix: str = "") -> str:
    def replace(found: re.Match[str]) -> str:
        if can_store(found[0], encoding):
            return found[0]
        return prefix + found[0].encode("ascii", "backslashreplace").decode()

    return _NON_ASCII.sub(replace, text)


def _error(text: str, encoding: str) -> str:
    text = _escape(text[:ERROR_LENGTH], encoding)
    if encoding == "SQL_ASCII":
        # The server would truncate inside a character, and UTF8 clients could not read the row.
        return text.encode()[:ERROR_LENGTH].decode(errors="ignore")
    return text


def _label(text: str, encoding: str) -> str:
    if can_store(text, encoding):
        return text
    # In ASCII the size in bytes is the same for every encoding.
    return text.encode("ascii", "backslashreplace")[:LABEL_BYTES].decode()


def escape_json(json: str, encoding: str) -> str:
    """Escape the characters of a JSON text that the encoding lacks."""
    # The second backslash keeps the server's JSON parser from decoding the escape.
    return _escape(json, encoding, prefix="\\")


_ESCAPES: dict[str, Callable[[str, str], str]] = {
    "error": _error,
    "errors": _error,
    "error_details": escape_json,
    "progress": escape_json,
    "progresses": escape_json,
    "worker": _label,
}
