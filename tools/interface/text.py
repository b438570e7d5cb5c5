"""The text form of an interface, and the rules by which two interfaces are compared."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import ndiff
from pathlib import Path

FOLDER = Path(__file__).resolve().parents[2] / "tests" / "interface"

Interface = dict[str, list[str]]
"""Maps a heading such as `sql function claim` to its lines."""
Entries = Iterator[tuple[str, list[str]]]


def render(interface: Interface) -> str:
    """Return the text of a snapshot: one paragraph for each heading."""
    return "".join("\n  ".join([f"\n{name}", *lines]) + "\n" for name, lines in interface.items())


def parse(text: str) -> Interface:
    """Return the interface in the text of a snapshot."""
    paragraphs = (paragraph.split("\n  ") for paragraph in text.strip().split("\n\n"))
    return {name: lines for name, *lines in paragraphs if not name.startswith("#")}


REMOVED = ["(removed)"]
"""In a difference, the lines of an entry that only the earlier interface has."""


def difference(old: Interface, new: Interface) -> Interface:
    """Return the entries that a snapshot stores, given the interface of the release before it."""
    changed = {name: lines for name, lines in new.items() if lines != old.get(name)}
    return changed | {name: REMOVED for name in old if name not in new}


def version_numbers(version: str) -> tuple[int, ...]:
    """Return a version in a form that sorts correctly. As text, 0.10.0 precedes 0.2.0."""
    return tuple(map(int, version.split(".")))


def snapshots(folder: Path = FOLDER) -> dict[str, Interface]:
    """Return the whole interface of each recorded version, oldest first."""
    found: dict[str, Interface] = {}
    interface: Interface = {}
    for path in sorted(folder.glob("*.txt"), key=lambda path: version_numbers(path.stem)):
        merged = interface | parse(path.read_text("utf-8"))
        interface = {name: lines for name, lines in merged.items() if lines != REMOVED}
        found[path.stem] = interface
    return found


TUNED_DEFAULTS = {("python pgq_sql.Worker", "keyword prefetch = 500"): "keyword prefetch = 100"}
"""The released form of each default that was changed on purpose and only tunes performance."""


def incompatibilities(released: Interface, current: Interface) -> Iterator[str]:
    """Yield the changes that can break a caller of the released interface.

    SQL objects and their routing must be identical. Other entries can gain anything except a
    required argument.
    """
    for name, old in released.items():
        new = current.get(name)
        if new is None:
            yield f"{name}: removed"
        elif name.startswith(("sql ", "router ")):
            yield from (f"{name}: {line}" for line in ndiff(old, new) if line[0] in "+-")
        else:
            # A required argument can become optional.
            kept = {*new, *(f"{line.partition(' = ')[0]} (required)" for line in new)}
            kept.update(TUNED_DEFAULTS.get((name, line), line) for line in new)
            yield from (f"{name}: - {line}" for line in old if line not in kept)
            required = (line for line in new if line.endswith("(required)"))
            yield from (f"{name}: + {line}" for line in required if line not in old)
