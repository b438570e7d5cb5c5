"""The text form of an interface, and the rules by which two interfaces are compared."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import ndiff
from pathlib import Path

RECORD = Path(__file__).resolve().parents[2] / "tests/interface/names.txt"
HEADER = "# The public interface of pgq_sql. Written by `make interface`; do not edit.\n"
SEPARATOR = " | "
REQUIRED = " (required)"

Interface = dict[str, list[str]]
"""Maps a name such as `sql function claim` to its parts, such as its arguments."""
Entries = Iterator[tuple[str, list[str]]]


def render(interface: Interface) -> str:
    """Return the text of a record, which has a line for each name."""
    lines = (SEPARATOR.join([name, *parts]) for name, parts in interface.items())
    return HEADER + "".join(f"{line}\n" for line in lines)


def parse(text: str) -> Interface:
    """Return the interface in the text of a record."""
    lines = (line.split(SEPARATOR) for line in text.removeprefix(HEADER).splitlines())
    return {name: parts for name, *parts in lines}


def incompatibilities(recorded: Interface, current: Interface) -> Iterator[str]:
    """Yield the changes that can break a caller of the recorded interface.

    SQL objects must be identical. Other entries can gain anything except a required argument.
    """
    for name, old in recorded.items():
        new = current.get(name)
        if new is None:
            yield f"{name}: removed"
        elif name.removeprefix("router ").startswith("sql "):
            yield from (f"{name}: {part}" for part in ndiff(old, new) if part[0] in "+-")
        else:
            # A required argument can become optional.
            kept = {*new, *(part.partition(" = ")[0] + REQUIRED for part in new)}
            yield from (f"{name}: - {part}" for part in old if part not in kept)
            required = (part for part in new if part.endswith(REQUIRED))
            yield from (f"{name}: + {part}" for part in required if part not in old)
