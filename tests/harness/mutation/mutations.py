"""Mutants of the SQL functions: what safety depends on, taken away at one place.

They are found in sql/functions by pattern, so new code has its mutants without being asked.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from support.servers import ROOT

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.servers import Connection

FUNCTIONS = ROOT / "sql" / "functions"

READERS = ("doctor", "next_run_at", "_job_state")
"""They tell and decide nothing, like all of sql/functions/inspect."""

Edit = tuple[int, int, str]
"""From where to where in the source, and what stands there instead."""

ASKING = ("where", "and", "or", "on", "if", "elsif", "not", "(")
BETWEEN = frozenset((
    *ASKING, "when", "then", "else", "case", "end", "loop", "exit", "continue", "return", "select",
    "from", "order", "group", "limit", "returning", "for", "union", "having", "as", "set", "filter",
    "with", "begin", "offset", "using", "into", "by", "distinct", "exists", "between", "desc",
    "lateral", ",", ";", ":=", "=>",
))  # fmt: skip
TOKEN = re.compile(r"\w+|<=|>=|<>|:=|=>|::|->>?|<<|>>|[^\s\w]")

LOCK = r"for (?:no key update|update|key share|share)(?: of \w+)?"
LOCKS = re.compile(
    rf"lock|{LOCK}|_register_producer|_maintain_queue|_evaluate_group_heads|_unpark_group_jobs|_lock_queue_table"
)
"""After these a clock is read anew."""
LIMITS = frozenset((
    "run_at", "lease_until", "expires_at", "attempt", "max_running", "rate_limit", "group_limit",
    "settled", "slot",
))  # fmt: skip
BOUNDARY = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}
REVERSED = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}
CALLS = {
    "_register_producer": "_now()",
    "_release_keys_and_slots": "null",
    "_record_link_outcome": "null",
    "_unpark_group_jobs": "0",
    "pg_try_advisory_xact_lock": "true",
    "pg_advisory_xact_lock_shared": "null",
}
"""What others rely on, and what is answered without it."""


@dataclass(frozen=True)
class Mutant:
    """One change to one function."""

    function: str
    kind: str
    ordinal: int
    """Among those of this kind in this function."""
    line: str
    """Where it is, as it stands in the source."""
    old: str
    new: str
    source: str
    """The function, as changed."""

    @property
    def name(self) -> str:
        return f"{self.function}/{self.kind}/{self.ordinal}"


@dataclass(frozen=True)
class Atom:
    """A condition, or whatever else no keyword and no comma divides."""

    start: int
    end: int
    after: str
    """What stands before it: after `where` it is a condition, after `set` it is none."""
    words: frozenset[str]
    """Also those in rows, calls and subscripts."""
    own: frozenset[str]
    """Without those."""
    signs: tuple[tuple[str, int], ...]
    """Its comparisons, and where they are."""


@dataclass
class Level:
    """What stands between two brackets."""

    after: str = ""
    piece: list[re.Match[str]] = field(default_factory=list[re.Match[str]])
    own: list[re.Match[str]] = field(default_factory=list[re.Match[str]])
    all: list[re.Match[str]] = field(default_factory=list[re.Match[str]])

    def atom(self) -> Iterator[Atom]:
        if self.piece:
            yield Atom(
                self.piece[0].start(),
                self.piece[-1].end(),
                self.after,
                frozenset(token[0] for token in self.piece),
                frozenset(token[0] for token in self.own),
                tuple((token[0], token.start()) for token in self.own if token[0] in BOUNDARY),
            )

    def add(self, *inner: re.Match[str]) -> None:
        """What one token is, or a bracket with all that it has."""
        self.piece += inner
        self.all += inner
        self.own += inner[:: max(len(inner) - 1, 1)]

    def cut(self, between: re.Match[str]) -> None:
        self.all.append(between)
        self.after, self.piece, self.own = between[0], [], []


def masked(text: str) -> str:
    """The source with blanks for comments, and one word for each string."""
    literals = re.compile(r"--[^\n]*|'(?:[^']|'')*'")
    return literals.sub(
        lambda found: re.sub(r"[^\n]", " " if found[0][0] == "-" else "_", found[0]), text
    )


def atoms(code: str) -> Iterator[Atom]:
    """The conditions of a function, the inner ones too."""
    outer = list[tuple[Level, re.Match[str]]]()
    level = Level()
    last = ""
    for token in TOKEN.finditer(code):
        word = token[0]
        if word in "([":
            outer.append((level, token))
            level = Level(word)
        elif word in ")]":
            yield from level.atom()
            inner = level.all
            level, opening = outer.pop()
            level.add(opening, *inner, token)
        elif word in BETWEEN and last not in ("is", "distinct"):
            yield from level.atom()
            level.cut(token)
        else:
            level.add(token)
        last = word


def locks(code: str) -> Iterator[Edit]:
    """Rows that are not locked."""
    for found in re.finditer(rf"\s+{LOCK}(?: skip locked)?", code):
        yield *found.span(), ""


def waits(code: str) -> Iterator[Edit]:
    """Rows that are waited for, not skipped."""
    for found in re.finditer(r"\s+skip locked", code):
        yield *found.span(), ""


def fences(code: str) -> Iterator[Edit]:
    """Leases that are not asked for."""
    for atom in atoms(code):
        if fenced(atom):
            yield atom.start, atom.end, "true"


def fenced(atom: Atom) -> bool:
    """Whether it is a condition on a lease."""
    asks = atom.after in ASKING and atom.own & {"=", "is", *BOUNDARY}
    return bool(asks and atom.own & {"token", "lease_until"} and "." in atom.own)


def clocks(code: str) -> Iterator[Edit]:
    """A clock that was read before the locks, or before the row that was waited for."""
    head, begin, body = code.partition("\nbegin\n")
    known = re.search(r"\bclock (?:constant )?timestamptz := _now\(\)", head)
    earlier = "clock" if known else "(_now() - (clock_timestamp() - statement_timestamp()))"
    for found in re.finditer(r"_now\(\)", body):
        before = body[: found.start()]
        if LOCKS.search(before) or before.endswith("lease_until > "):
            start = len(head + begin) + found.start()
            yield start, start + len("_now()"), earlier


def comparisons(code: str) -> Iterator[Edit]:
    """Times and limits, compared the other way round, or with the boundary on the other side.

    Where the database's clock is on one side, the boundary is a microsecond, and nobody's promise.
    """
    for atom in atoms(code):
        if atom.words & LIMITS and not atom.words & {"select", "num_nonnulls"} and not fenced(atom):
            for sign, start in atom.signs:
                other = REVERSED if atom.words & {"clock", "_now", "stamp"} else BOUNDARY
                yield start, start + len(sign), other[sign]


def calls(code: str) -> Iterator[Edit]:
    """What a function does for others, left out."""
    for found in re.finditer(rf"(?<!function )(perform )?\b({'|'.join(CALLS)})\(", code):
        end = found.end()
        while code.count("(", found.end() - 1, end) > code.count(")", found.end() - 1, end):
            end += 1
        yield found.start(), end, "null" if found[1] else CALLS[found[2]]


def definers(code: str) -> Iterator[Edit]:
    """Functions with the rights of who calls them."""
    for found in re.finditer(r"\nsecurity definer", code):
        yield *found.span(), ""


def paths(code: str) -> Iterator[Edit]:
    """Functions with the owner's rights that look where their caller says."""
    if "\nsecurity definer" in code:
        for found in re.finditer(r"\nset search_path from current", code):
            yield *found.span(), ""


def revokes(source: str) -> Iterator[Edit]:
    """What is not taken back from others."""
    for found in re.finditer(r"(?<=')revoke(?= )", source):
        yield *found.span(), "select 1 -- revoke"


def grants(source: str) -> Iterator[Edit]:
    """Doors that are open to every capability."""
    for found in re.finditer(r"(?<='\{)[a-z,]+(?=\}')", source):
        if found[0] != EVERYBODY:
            yield *found.span(), EVERYBODY


KINDS: dict[str, Callable[[str], Iterator[Edit]]] = {
    "lock": locks,
    "wait": waits,
    "fence": fences,
    "clock": clocks,
    "comparison": comparisons,
    "call": calls,
    "definer": definers,
    "path": paths,
    "revoke": revokes,
    "grant": grants,
}
DECLARED = ("definer", "path", "grant")
"""What the catalog shows, so that no test need run the function."""
EVERYBODY = "producer,worker,observer,admin"


def about(kind: str) -> str:
    """What the mutants of a kind are."""
    told = str(KINDS[kind].__doc__).splitlines()[0].rstrip(".")
    return told[0].lower() + told[1:]


def mutants() -> Iterator[Mutant]:
    """All of them, in the order of the files."""
    for file in sorted(FUNCTIONS.glob("*/*.sql")):
        if file.parent.name == "inspect" or file.stem in READERS:
            continue
        source = file.read_text()
        code = masked(source)
        for kind, find in KINDS.items():
            if kind == "grant" and file.stem != "_capabilities":
                continue
            text = source if kind in ("revoke", "grant") else code
            for ordinal, (start, end, new) in enumerate(find(text), 1):
                yield Mutant(
                    file.stem,
                    kind,
                    ordinal,
                    source[:end].splitlines()[-1].strip() + source[end:].partition("\n")[0],
                    source[start:end],
                    new,
                    source[:start] + new + source[end:],
                )


def plant(conn: Connection, mutant: Mutant) -> None:
    """Put it in the place of the function as it is."""
    conn.execute("set search_path = pgq_sql, pg_temp")
    conn.execute(mutant.source.encode())


def named(name: str) -> Mutant:
    """The mutant that is called so."""
    return next(mutant for mutant in mutants() if mutant.name == name)
