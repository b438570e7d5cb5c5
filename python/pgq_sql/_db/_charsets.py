"""Decodes PostgreSQL's server encodings, with the same character mappings as the server."""

from __future__ import annotations

import re
from contextlib import suppress
from functools import cache

UNMAPPED = ("EUC_JIS_2004", "EUC_TW")
"""Encodings without a mapping in this module. The server converts them to UTF-8."""

_EUC_BYTES = range(0xA1, 0xFF)
_EUC_CHARACTER = re.compile(rb"\x8f..|[\x80-\xff].|.", re.DOTALL)

# Where PostgreSQL differs from Python's codec: the first code of a range, and its characters.
_DIFFERENCES = {
    "EUC_KR": {b"\xa2\xe8": "\u327e", b"\xa4\xd4": "\u3164"},
    "EUC_JP": {
        b"\xa1\xc1": "\uff5e\u2225",
        b"\xa1\xdd": "\uff0d",
        b"\xa1\xf1": "\uffe0\uffe1",
        b"\xa2\xcc": "\uffe2",
        b"\xad\xa1": "\u2460\u2461\u2462\u2463\u2464\u2465\u2466\u2467\u2468\u2469\u246a\u246b",
        b"\xad\xad": "\u246c\u246d\u246e\u246f\u2470\u2471\u2472\u2473\u2160\u2161\u2162\u2163",
        b"\xad\xb9": "\u2164\u2165\u2166\u2167\u2168\u2169",
        b"\xad\xc0": "\u3349\u3314\u3322\u334d\u3318\u3327\u3303\u3336\u3351\u3357\u330d\u3326",
        b"\xad\xcc": "\u3323\u332b\u334a\u333b\u339c\u339d\u339e\u338e\u338f\u33c4\u33a1",
        b"\xad\xdf": "\u337b\u301d\u301f\u2116\u33cd\u2121\u32a4\u32a5\u32a6\u32a7\u32a8\u3231",
        b"\xad\xeb": "\u3232\u3239\u337e\u337d\u337c\u2252\u2261\u222b\u222e\u2211\u221a\u22a5",
        b"\xad\xf7": "\u2220\u221f\u22bf\u2235\u2229\u222a",
        b"\x8f\xa2\xc3": "\uffe4",
        b"\x8f\xf3\xf3": "\u2170\u2171\u2172\u2173\u2174\u2175\u2176\u2177\u2178\u2179\u2160\u2161",
        b"\x8f\xf4\xa1": "\u2162\u2163\u2164\u2165\u2166\u2167\u2168\u2169\uff07\uff02\u3231\u2116",
        b"\x8f\xf4\xad": "\u2121\u70bb\u4efc\u50f4\u51ec\u5307\u5324\ufa0e\u548a\u5759\ufa0f\ufa10",
        b"\x8f\xf4\xb9": "\u589e\u5bec\u5cf5\u5d53\ufa11\u5fb7\u6085\u6120\u654e\u663b\u6665\ufa12",
        b"\x8f\xf4\xc5": "\uf929\u6801\ufa13\ufa14\u6a6b\u6ae2\u6df8\u6df2\u7028\ufa15\ufa16\u7501",
        b"\x8f\xf4\xd1": "\u7682\u769e\ufa17\u7930\ufa18\ufa19\ufa1a\ufa1b\u7ae7\ufa1c\ufa1d\u7da0",
        b"\x8f\xf4\xdd": "\u7dd6\ufa1e\u8362\ufa1f\u85b0\ufa20\ufa21\u8807\ufa22\u8b7f\u8cf4\u8d76",
        b"\x8f\xf4\xe9": "\ufa23\ufa24\ufa25\u90de\ufa26\u9115\ufa27\ufa28\u9592\uf9dc\ufa29\u973b",
        b"\x8f\xf4\xf5": "\u974d\u9751\ufa2a\ufa2b\ufa2c\u999e\u9ad9\u9b72\ufa2d\u9ed1",
    },
}


def decode(data: bytes, encoding: str, errors: str = "strict") -> str:
    """Decode stored text. SQL_ASCII is read as UTF-8. `errors` is "strict" or "replace"."""
    if encoding not in _DIFFERENCES or data.isascii():
        return data.decode(_codec(encoding), errors)
    table = _euc_table(encoding)
    characters = []
    for code in _EUC_CHARACTER.finditer(data):
        if errors == "strict" and code[0] not in table:
            raise UnicodeDecodeError(encoding, data, *code.span(), "no Unicode equivalent")
        characters.append(table.get(code[0], "\ufffd"))
    return "".join(characters)


def can_store(text: str, encoding: str) -> bool:
    """Whether the encoding is known to contain every character of the text."""
    if text.isascii():
        return True
    if encoding in _DIFFERENCES:
        return _euc_characters(encoding).issuperset(text)
    if encoding in UNMAPPED:
        return False
    try:
        text.encode(_codec(encoding))
    except UnicodeEncodeError:
        return False
    return True


@cache
def _codec(encoding: str) -> str:
    if encoding == "SQL_ASCII" or encoding in UNMAPPED:
        return "utf-8"
    return encoding.replace("WIN", "cp").replace("KOI8", "koi8_")


@cache
def _euc_table(encoding: str) -> dict[bytes, str]:
    table = {bytes([byte]): chr(byte) for byte in range(0x80)}
    pairs = [bytes([first, second]) for first in (0x8E, *_EUC_BYTES) for second in _EUC_BYTES]
    for code in pairs + [b"\x8f" + pair for pair in pairs]:
        with suppress(UnicodeDecodeError):
            table[code] = code.decode(encoding)
    for start, characters in _DIFFERENCES[encoding].items():
        for last, character in enumerate(characters, start[-1]):
            table[start[:-1] + bytes([last])] = character
    return table


@cache
def _euc_characters(encoding: str) -> frozenset[str]:
    return frozenset(_euc_table(encoding).values())
