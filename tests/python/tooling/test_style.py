"""The sources under sql/ follow one format and the layer order of the manifest.

A function's file has a header (`-- name: one sentence.`, then Locks, Raises and Notes if they
apply), the function with all attributes before the body, and its comment. A file defines one
function, and optionally private helpers for it.
"""

from __future__ import annotations

import re
from collections import defaultdict
from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING

import pytest

from support.postgres.servers import ROOT
from support.schema.schema_lint import INLINED, SCHEMA, statements, tokens

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.core

SQL = ROOT / "sql"
FUNCTIONS = sorted((SQL / "functions").rglob("*.sql"))
TABLES = sorted((SQL / "tables").glob("*.sql"))
TYPES = sorted((SQL / "types").glob("*.sql"))
VIEWS = sorted((SQL / "views").glob("*.sql"))

MOST_COLUMNS = 100

PROSE = "$comment$"
"""Quotes the comment of a public function, which ends its file."""

ATTRIBUTES = {
    "language": r"\blanguage (plpgsql|sql)\b",
    "volatility": r"\b(volatile|stable|immutable)\b",
    "security": r"\bsecurity definer\b",
    "search_path": r"\bset search_path from current\b",
}


def layout_problems(text: str) -> Iterator[str]:
    """Yield problems of any source file: width, white space, letter case, a fixed schema name."""
    lines = text.split("\n")
    code_lines = text.partition(PROSE)[0].count("\n") + 1
    if lines[-1] or text.endswith("\n\n"):
        yield "does not end with one newline"
    for number, line in enumerate(lines, 1):
        if len(line) > MOST_COLUMNS:
            yield f"line {number}: {len(line)} columns"
        if line != line.rstrip() or "\t" in line:
            yield f"line {number}: a tab or trailing space"
        if re.search(r"\s(and|or)$", line) and "--" not in line and number <= code_lines:
            yield f"line {number}: and/or ends the line instead of leading the next"
    for kind, word in deep_tokens(text):
        if kind == "string" and word.startswith("'") and "\\" in word:
            # Its meaning would depend on standard_conforming_strings.
            yield f"a backslash in a plain string: {word}"
        if kind == "string" and re.match(r"(?i)'\{([^:]*,)?\s*null\s*[,}]", word):
            # Its meaning would depend on array_nulls.
            yield f"null in an array literal: {word}"
        if kind != "word":
            continue
        if word != word.lower():
            yield f"upper case: {word}"
        if word == SCHEMA:
            yield f"names the schema {SCHEMA}, which is free"


def deep_tokens(text: str) -> Iterator[tuple[str, str]]:
    """The tokens of a source, those in function bodies included."""
    for kind, token in tokens(text):
        if kind == "string" and token.startswith("$") and not token.startswith(PROSE):
            tag = token[: token.index("$", 1) + 1]
            yield from deep_tokens(token[len(tag) : -len(tag)])
        else:
            yield kind, token


def defined(text: str, kind: str) -> list[str]:
    """The names that a source creates."""
    return re.findall(rf"^create (?:or replace )?{kind} (\w+)", text, re.MULTILINE)


def header(text: str) -> list[str]:
    """The comment lines at the top, without their dashes."""
    lines: list[str] = []
    for line in text.split("\n"):
        if not line.startswith("--"):
            break
        lines.append(line.removeprefix("--").removeprefix(" "))
    return lines


def header_problems(text: str, name: str) -> Iterator[str]:
    """Faults of the header that every source has."""
    lines = header(text)
    first = lines[: lines.index("")] if "" in lines else lines
    sentence = " ".join(first)
    if not lines or not lines[0].startswith(f"{name}: "):
        yield f"header does not begin with '-- {name}: '"
    elif not re.search(r"[.:]( |$)", sentence.removeprefix(f"{name}: ")):
        yield "header has no sentence"


def function_problems(text: str, name: str) -> Iterator[str]:
    """Faults of a function's file."""
    yield from header_problems(text, name)
    lines = header(text)
    marks = [line.split()[0] for line in lines if re.match(r"(Locks|Raises|Notes)\b", line)]
    if marks != [mark for mark in ("Locks:", "Raises:", "Notes:") if mark in marks]:
        yield f"header has {' '.join(marks)} instead of Locks:, Raises:, Notes: in this order"
    for line in lines:
        if re.fullmatch(r"Locks: +none\.|Raises: nothing\.", line):
            yield f"omit the empty field '{line}'"
    names = defined(text, "function")
    if name not in names or any(other != name and not other.startswith("_") for other in names):
        yield f"defines {', '.join(names) or 'no function'}"
    # The build generates the comment of a private function from its header.
    if not name.startswith("_") and f"\ncomment on function {name} " not in text:
        yield f"no comment on function {name}"
    for statement in statements(text):
        if [token for _, token in statement[:1]] == ["create"]:
            yield from attribute_problems(statement)


def attribute_problems(statement: list[tuple[str, str]]) -> Iterator[str]:
    """Yield problems of a CREATE FUNCTION statement: all attributes must precede the body."""
    private = any(token.startswith("_") for _, token in statement[:5])
    places = (n for n, (_, token) in enumerate(statement) if token == "return" or token[0] == "$")
    body = next(places, None)
    if body is None:
        yield "no body"
        return
    # A `return` body is parsed at creation, so it does not depend on search_path.
    quoted = statement[body][1] != "return"
    if quoted and body != len(statement) - 1:
        yield "attributes after the body"
    contract = " ".join(token for _, token in statement[:body])
    unpinned = not quoted or any(f" {name} " in contract for name in INLINED)
    for what, pattern in ATTRIBUTES.items():
        # A private function inherits the owner's privileges from its public caller.
        spared = (private and what == "security") or (unpinned and what == "search_path")
        if not re.search(pattern, contract) and not spared:
            yield f"no {what} before the body"


def relation_problems(text: str, name: str, kind: str) -> Iterator[str]:
    """Faults of a table's, a type's or a view's file."""
    yield from header_problems(text, name)
    if defined(text, kind) != [name]:
        yield f"defines {', '.join(defined(text, kind)) or f'no {kind}'}"
    if not re.search(rf"^comment on {kind} {name}\b", text, re.MULTILINE):
        yield f"no comment on {kind} {name}"


def assert_no_problems(paths, find):
    """Fail with every problem that `find(text, name)` yields for the files."""
    assert paths
    found = [
        f"{path.relative_to(SQL)}: {problem}"
        for path in paths
        for problem in find(path.read_text(), path.stem)
    ]
    assert not found, "\n".join(found)


def test_layout():
    assert_no_problems([*FUNCTIONS, *TABLES, *TYPES, *VIEWS], lambda text, _: layout_problems(text))


def test_functions():
    assert_no_problems(FUNCTIONS, function_problems)


def test_no_inlined_function_is_given_the_volatile_clock():
    """Such an argument prevents inlining, so the function would be planned at every call."""
    call = re.compile(rf"\b({'|'.join(INLINED)})\((?:[^()]|\([^()]*\))*_now\(\)")
    assert_no_problems([*FUNCTIONS, *VIEWS], lambda text, _: call.findall(text))


def test_tables():
    def find(text, name):
        return relation_problems(text, name, "sequence" if defined(text, "sequence") else "table")

    assert_no_problems(TABLES, find)


def test_types():
    assert_no_problems(TYPES, partial(relation_problems, kind="type"))


def test_views():
    assert_no_problems(VIEWS, partial(relation_problems, kind="view"))


def test_functions_call_only_their_own_folder_and_lower_layers():
    sections = (SQL / "manifest.txt").read_text().split("\n# Layer ")
    layer = {
        folder: number
        for number, section in enumerate(sections)
        for folder in re.findall(r"functions/(\w+)/", section)
    }
    texts = {path: path.read_text() for path in FUNCTIONS}
    home = {name: path.parent.name for path in texts for name in defined(texts[path], "function")}
    wrong = {
        f"{path.parent.name}/{path.stem} calls {home[word]}/{word}"
        for path, text in texts.items()
        for (_, word), (_, following) in pairwise(deep_tokens(text))
        if following == "(" and home.get(word, path.parent.name) != path.parent.name
        if layer[home[word]] >= layer[path.parent.name]
    }
    assert sorted(wrong) == [], "move the called function to a lower layer; see sql/README.md"


def test_a_claim_reaches_maintenance_through_one_call():
    home = {path.stem: path for path in FUNCTIONS}
    reached, pending = set(), ["claim"]
    while pending:
        if (name := pending.pop()) in home and name not in reached:
            reached.add(name)
            if name != "_maintain_if_due":
                pairs = pairwise(deep_tokens(home[name].read_text()))
                pending += [word for (_, word), (_, following) in pairs if following == "("]

    assert {name for name in reached if home[name].parent.name in ("maintenance", "schedule")} == {
        "_maintain_if_due"
    }


def test_session_settings_are_listed_and_reached_through_named_functions():
    users = defaultdict(set)
    for path in FUNCTIONS:
        for name in re.findall(r"_setting_name\('(\w+?)_?'", path.read_text()):
            users[name].add(path)
    names = set(users)
    shared = {path for paths in users.values() if len(paths) > 1 for path in paths}
    page = (ROOT / "docs/internals/session-settings.md").read_text()

    assert [path.stem for path in shared if "\nlanguage sql\n" not in path.read_text()] == [], (
        "functions share a setting only through small SQL functions that are named after it"
    )
    assert sorted(re.findall(r"(?m)^\| `(\w+)`", page)) == sorted(names), (
        "list each setting once in docs/internals/session-settings.md"
    )


GOOD = """\
-- greet: says good day.
--
-- Locks:  the row of the person.
-- Raises: 22023 for a null name.
create or replace function greet(name text)
returns text
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return 'Good day, ' || name;
end
$$;

comment on function greet is $comment$
Says good day to a person or
a PostgreSQL server.

Arguments:
  name: The person's name.

Example:
  select pgq_sql.greet('Ada');
$comment$;
"""


def test_a_good_file_passes() -> None:
    assert list(layout_problems(GOOD)) == []
    assert list(function_problems(GOOD, "greet")) == []


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("begin", "BEGIN", "upper case: BEGIN"),
        ("returns text", "RETURNS text", "upper case: RETURNS"),
        ("return 'Good day, '", f"return {' ' * 100}'Good day, '", "columns"),
        ("begin", "\tbegin", "a tab"),
        ("begin", "begin ", "trailing space"),
        ("|| name;", "and\n    true;", "ends the line"),
        ("'Good day, ' ||", "pgq_sql.hello() ||", "names the schema"),
        ("$comment$;\n", "$comment$;", "one newline"),
        ("'Good day, '", r"'\w'", "a backslash in a plain string"),
    ],
)
def test_bad_layout_is_caught(old: str, new: str, message: str) -> None:
    assert old in GOOD
    assert any(message in problem for problem in layout_problems(GOOD.replace(old, new, 1)))


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("-- greet: says good day.", "-- Says good day.", "header does not begin"),
        ("-- greet: says good day.", "-- greet: says", "no sentence"),
        ("-- Locks: ", "-- Notes: ", "Notes: Raises: instead of"),
        ("-- Raises:", "-- Raises", "Locks: Raises instead of"),
        ("the row of the person.", "none.", "omit the empty field"),
        ("22023 for a null name.", "nothing.", "omit the empty field"),
        ("function greet(", "function meet(", "defines meet"),
        ("comment on", "create function other() as $$ $$;\ncomment on", "defines greet, other"),
        ("comment on function greet", "comment on function great", "no comment on function greet"),
        ("stable\n", "", "no volatility"),
        ("security definer\n", "", "no security"),
        ("set search_path from current\n", "set search_path = pg_temp\n", "no search_path"),
        ("$$;", "$$\nparallel safe;", "attributes after the body"),
    ],
)
def test_bad_function_is_caught(old: str, new: str, message: str) -> None:
    assert old in GOOD
    assert any(
        message in problem for problem in function_problems(GOOD.replace(old, new, 1), "greet")
    )
