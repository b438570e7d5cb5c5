"""The other ways in which a value is usually written."""

from __future__ import annotations

import re
from collections.abc import Iterator
from uuid import UUID

_QUOTED = re.compile(r"['\"`\u2018\u201a](.+)['\"`\u2018\u2019]", re.DOTALL)
_NUMBER = re.compile(r"[#+]?(-?)([0-9]+)(?:[.,]([0-9]+))?")
_THOUSANDS = re.compile(r"-?[0-9]{1,3}(,[0-9]{3})+(\.[0-9]+)?")
_UUID = re.compile(r"\b[0-9a-f]{8}(-?)(?:[0-9a-f]{4}\1){3}[0-9a-f]{12}\b", re.IGNORECASE)


def plain(value: str) -> str:
    """Remove the blanks, quotes and final comma that come with a value that is copied from code."""
    stripped = value.strip().removesuffix(",")
    return quoted[1] if (quoted := _QUOTED.fullmatch(stripped)) else stripped or value


def of_name(value: str) -> list[str]:
    """Return spellings of a name or a key. A name in lower case without quotes has no others."""
    return [plain(value), plain(value).lower()]


def of_id(value: str) -> list[str]:
    """Return spellings of an id. Celery logs a task's id as `name[id]`."""
    found = _UUID.search(value)
    return [plain(value), *([str(UUID(found[0]))] if found else [])]


def of_argument(value: str) -> Iterator[str]:
    """Yield spellings of an argument, which may include the value itself."""
    yield (value := plain(value))
    if _UUID.fullmatch(value):
        yield from (str(UUID(value)), UUID(value).hex, value.upper())
        return
    if _THOUSANDS.fullmatch(value):
        yield value.replace(",", "")
    if number := _NUMBER.fullmatch(value):
        # A stored number matches with any number of zeros, but a stored string does not.
        whole = number[1] + (number[2].lstrip("0") or "0")
        fraction = (number[3] or "").rstrip("0")
        for digits in (fraction, fraction.ljust(2, "0"), fraction.ljust(1, "0")):
            yield f"{whole}.{digits}".removesuffix(".")
    else:
        yield from (value.lower(), value.title(), value.upper())
