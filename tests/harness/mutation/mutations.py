"""Generates mutants of the SQL functions, each with one safeguard removed.

Patterns find the safeguards in sql/functions, so new code gets mutants automatically.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from itertools import count
from typing import TYPE_CHECKING

from support.postgres.servers import ROOT

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.postgres.servers import Connection

FUNCTIONS = ROOT / "sql" / "functions"

REPORTING_FOLDERS = ("inspect", "search")
REPORTING_FUNCTIONS = (
    "doctor",
    "_queue_findings",
    "_snapshot_findings",
    "next_run_at",
    "_job_state",
)
"""Not mutated because they only report state, like the functions in those folders."""

Edit = tuple[int, int, str]
"""The start offset, the end offset and the replacement text."""

CONDITION_STARTS = ("where", "and", "or", "on", "if", "elsif", "not", "(")
SEPARATORS = frozenset((
    *CONDITION_STARTS, "when", "then", "else", "case", "end", "loop",
    "exit", "continue", "return", "select",
    "from", "order", "group", "limit", "returning", "for", "union", "having", "as", "set", "filter",
    "with", "begin", "offset", "using", "into", "by", "distinct", "exists", "between", "desc",
    "lateral", ",", ";", ":=", "=>",
))  # fmt: skip
TOKEN = re.compile(r"\w+|<=|>=|<>|:=|=>|::|->>?|<<|>>|[^\s\w]")

LOCK = r"for (?:no key update|update|key share|share)(?: of \w+)?"
LOCKS = re.compile(
    rf"lock|{LOCK}|_register_producer|_maintain_if_due|_evaluate_next_in_groups"
    r"|_unpark_group_jobs|_lock_queue_table|_settle_before_claim"
)
"""Code that may take locks. The clock must be read again after it."""
LIMITS = frozenset((
    "run_at", "lease_until", "expires_at", "attempt", "max_running", "rate_limit", "group_limit",
    "horizon", "bucket", "first_due", "group_position", "_group_position",
))  # fmt: skip
BOUNDARY = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}
REVERSED = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}
CALLS = {
    "_register_producer": "_now()",
    "_producer_clock": "_now()",
    "_clean_up_jobs": "null",
    "_release_keys_and_slots": "null",
    "_record_link_outcome": "null",
    "_unpark_group_jobs": "0",
    "_no_open_producer": "true",
    "_try_share_limits": "true",
    "pg_try_advisory_xact_lock": "true",
    "pg_try_advisory_xact_lock_shared": "true",
    "pg_advisory_xact_lock_shared": "null",
}
"""Calls that other transactions rely on, and the expression that replaces each."""


@dataclass(frozen=True)
class Mutant:
    """One change to one function."""

    function: str
    kind: str
    label: str
    """The object of a grant. For other kinds, the changed condition or clause; see `labels`."""
    line: str
    """The source line before the change."""
    old: str
    new: str
    source: str
    """The mutated definition of the function."""

    @property
    def name(self) -> str:
        return f"{self.function}/{self.kind}/{self.label}"


@dataclass(frozen=True)
class Atom:
    """An expression that contains no separator outside brackets."""

    start: int
    end: int
    after: str
    """The preceding separator, which distinguishes a condition from an assignment."""
    words: frozenset[str]
    """All tokens, including those inside brackets."""
    own: frozenset[str]
    """The tokens outside brackets."""
    signs: tuple[tuple[str, int], ...]
    """The comparison operators and their offsets."""


@dataclass
class Level:
    """The scanner's state for one level of brackets."""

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
        """Appends one token, or a pair of brackets with its contents."""
        self.piece += inner
        self.all += inner
        self.own += inner[:: max(len(inner) - 1, 1)]

    def cut(self, separator: re.Match[str]) -> None:
        self.all.append(separator)
        self.after, self.piece, self.own = separator[0], [], []


def masked(text: str) -> str:
    """Blanks out comments and turns each string literal into one word, preserving offsets."""
    literals = re.compile(r"--[^\n]*|'(?:[^']|'')*'|\$comment\$(?s:.*?)\$comment\$")
    return literals.sub(
        lambda found: re.sub(r"[^\n]", " " if found[0][0] == "-" else "_", found[0]), text
    )


def atoms(code: str) -> Iterator[Atom]:
    """Yields the atoms at every level of brackets."""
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
        elif word in SEPARATORS and last not in ("is", "distinct"):
            yield from level.atom()
            level.cut(token)
        else:
            level.add(token)
        last = word


def locks(code: str) -> Iterator[Edit]:
    """Row lock removed."""
    for found in re.finditer(rf"\s+{LOCK}(?: skip locked| nowait)?", code):
        yield *found.span(), ""


def waits(code: str) -> Iterator[Edit]:
    """Locked rows waited for instead of skipped."""
    for found in re.finditer(r"\s+skip locked", code):
        yield *found.span(), ""


def fences(code: str) -> Iterator[Edit]:
    """Lease or token check removed."""
    for atom in atoms(code):
        if is_lease_condition(atom):
            yield atom.start, atom.end, "true"


def is_lease_condition(atom: Atom) -> bool:
    """Returns whether the atom tests a token or lease_until column."""
    is_condition = atom.after in CONDITION_STARTS and atom.own & {"=", "is", *BOUNDARY}
    return bool(is_condition and atom.own & {"token", "lease_until"} and "." in atom.own)


def clocks(code: str) -> Iterator[Edit]:
    """Clock read before a lock wait instead of after it."""
    head, begin, body = code.partition("\nbegin\n")
    known = re.search(r"\bclock (?:constant )?timestamptz := _now\(\)", head)
    earlier = "clock" if known else "(_now() - (clock_timestamp() - statement_timestamp()))"
    for found in re.finditer(r"_now\(\)", body):
        before = body[: found.start()]
        if LOCKS.search(before) or before.endswith("lease_until > "):
            start = len(head + begin) + found.start()
            yield start, start + len("_now()"), earlier


def comparisons(code: str) -> Iterator[Edit]:
    """Comparison of a time or limit changed.

    A comparison with the clock is reversed, because moving its boundary by a microsecond has no
    observable effect. Any other comparison has its boundary moved.
    """
    for atom in atoms(code):
        if (
            atom.words & LIMITS
            and not atom.words & {"select", "num_nonnulls"}
            and not is_lease_condition(atom)
        ):
            for sign, start in atom.signs:
                other = REVERSED if atom.words & {"clock", "_now", "stamp"} else BOUNDARY
                yield start, start + len(sign), other[sign]


def calls(code: str) -> Iterator[Edit]:
    """Required call removed."""
    for found in re.finditer(rf"(?<!function )\b({'|'.join(CALLS)})\(", code):
        end = found.end()
        while code.count("(", found.end() - 1, end) > code.count(")", found.end() - 1, end):
            end += 1
        yield found.start(), end, CALLS[found[1]]


def definers(code: str) -> Iterator[Edit]:
    """Function run with the caller's privileges."""
    for found in re.finditer(r"\nsecurity definer", code):
        yield *found.span(), ""


def paths(code: str) -> Iterator[Edit]:
    """Security definer function without a fixed search_path."""
    if "\nsecurity definer" in code:
        for found in re.finditer(r"\nset search_path from current", code):
            yield *found.span(), ""


def revokes(source: str) -> Iterator[Edit]:
    """Privilege not revoked."""
    for found in re.finditer(r"(?<=')revoke(?= )", source):
        yield *found.span(), "select 1 -- revoke"


def grants(source: str) -> Iterator[Edit]:
    """Function granted to every capability."""
    for found in re.finditer(r"(?<='\{)[a-z,]+(?=\}')", source):
        if found[0] != ALL_CAPABILITIES:
            yield *found.span(), ALL_CAPABILITIES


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
"""Kinds that are visible in the catalog, so detecting them needs no call of the function."""
ALL_CAPABILITIES = "producer,worker,observer,control,admin"


def about(kind: str) -> str:
    """Returns a short description of a kind of mutant."""
    summary = str(KINDS[kind].__doc__).splitlines()[0].rstrip(".")
    return summary[0].lower() + summary[1:]


def labels(source: str, code: str, kind: str, edits: list[Edit]) -> list[str]:
    """Returns a label for each edit that does not depend on its position in the function.

    A label is the text of the changed condition or clause. If the function has that text several
    times, the label also has as many preceding words as are needed to distinguish them.
    """
    spans = [(start, end) for start, end, _ in edits]
    if spans and kind in ("clock", "comparison"):
        conditions = sorted(atoms(code), key=lambda atom: atom.end - atom.start)
        spans = [
            next((one.start, one.end) for one in conditions if one.start <= start < one.end)
            for start, _ in spans
        ]
    texts = [" ".join(words(source[start:end])) for start, end in spans]
    found = []
    for text, (start, _) in zip(texts, spans, strict=True):
        same = [at for other, (at, _) in zip(texts, spans, strict=True) if other == text]
        if others := [words(source[:at]) for at in same if at != start]:
            before = words(source[:start])
            n = next(n for n in count(3) if all(one[-n:] != before[-n:] for one in others))
            found.append(f"{text} (after {' '.join(before[-n:])})")
        else:
            found.append(text)
    return found


def words(text: str) -> list[str]:
    """Splits SQL at white space, omitting comments."""
    return re.sub(r"--[^\n]*", "", text).split()


def mutants() -> Iterator[Mutant]:
    """Yields all mutants in file order."""
    for file in sorted(FUNCTIONS.glob("*/*.sql")):
        if file.parent.name not in REPORTING_FOLDERS and file.stem not in REPORTING_FUNCTIONS:
            yield from mutants_of(file.stem, file.read_text())


def mutants_of(function: str, source: str) -> Iterator[Mutant]:
    """Yields the mutants of one function."""
    code = masked(source)
    for kind, find in KINDS.items():
        if kind == "grant" and function != "_interface":
            continue
        edits = list(find(source if kind in ("revoke", "grant") else code))
        names = [""] * len(edits) if kind == "grant" else labels(source, code, kind, edits)
        for label, (start, end, new) in zip(names, edits, strict=True):
            line = source[:end].splitlines()[-1].strip() + source[end:].partition("\n")[0]
            mutated = source[:start] + new + source[end:]
            yield Mutant(
                function, kind, label or line.split("'")[1], line, source[start:end], new, mutated
            )


def install_mutant(conn: Connection, mutant: Mutant) -> None:
    """Replaces the installed function with the mutant."""
    conn.execute("set search_path = pgq_sql, pg_temp")
    conn.execute(mutant.source.encode())
    # Otherwise doctor would report the changed function, and its tests would detect every mutant.
    conn.execute(
        "update routine r set hash = h.hash from _function_hashes() h"
        " where h.signature = r.signature and h.hash <> r.hash"
    )


def named(name: str) -> Mutant:
    """Returns the mutant with the given name."""
    (file,) = FUNCTIONS.glob(f"*/{name.partition('/')[0]}.sql")
    return next(one for one in mutants_of(file.stem, file.read_text()) if one.name == name)
