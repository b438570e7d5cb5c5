"""Every DELETE and UPDATE has a WHERE clause, which the safeupdate extension requires.

The extension looks at a statement before the planner simplifies it, so `where true` is enough.
"""

import ast
import re

import pytest
from pglast import parse_sql
from pglast.parser import scan

from pgq_sql._schema import _plain
from support.postgres.servers import ROOT

START = re.compile(r"(?i)\b(delete\s+from|update\s+(?!set\b)(\S+\s+){1,6}?set)\b")
PLACEHOLDER = re.compile(r"%(\d\$)?[ILs]\b|%\(\w+\)s|\{\w*\}")
QUOTED = re.compile(r"(?s)(\$\w*\$|[eE]?')(.*)(?:\1|')")


def changes(text):
    """Yield each DELETE and UPDATE, also those in function bodies and other string constants."""
    if not START.search(text):
        return
    text = PLACEHOLDER.sub("placeholder", text)
    tokens = [token for token in scan(text) if not token.name.endswith("_COMMENT")]
    words = [text[token.start : token.end + 1] for token in tokens]
    for at, token in enumerate(tokens):
        if token.name == "SCONST":
            if words[at - 1].lower() != "is":  # the text of a COMMENT ON
                yield from changes(sql_in(words[at]))
        elif token.name in {"DELETE_P", "UPDATE"}:
            statement = " ".join(until_end(words[at:]))
            if START.match(statement):
                yield statement


def sql_in(constant):
    """Return a string constant's value. Of a hint, return the statements that follow "run: "."""
    quote, body = QUOTED.fullmatch(constant).groups()
    if not quote.endswith("'"):
        return body
    joined = re.sub(r"'\s*\n\s*'", "", body)
    return joined.replace("''", "'").split("run: ", 1)[-1]


def until_end(words):
    """Yield a statement's words up to RETURNING, which in PL/pgSQL can have an INTO."""
    depth = 0
    for word in words:
        depth += (word == "(") - (word == ")")
        if depth < 0 or (depth == 0 and word.lower() in {";", "returning"}):
            return
        yield word


def without_where(text):
    return [each for each in changes(text) if parse_sql(each)[0].stmt.whereClause is None]


def strings(node):
    """Yield the strings of Python code, without docstrings."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(
            part.value if isinstance(part, ast.Constant) else "{}" for part in node.values
        )
    elif isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
        for child in ast.iter_child_nodes(node):
            yield from strings(child)


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ("delete from t; update s.t as a set x = 1; delete from t where true;", 2),
        ("update t set x = (select 1 where true)", 1),
        ("with d as (delete from t returning x) select from d where true", 1),
        ("do $a$ begin if a then delete from t returning x into y; end if; end $a$", 1),
        ("do $$ begin execute format('update %I set x = ''a''', t); end $$", 1),
        ("select 'As the table''s owner, run: delete from t; delete from t '\n'where true'", 1),
        ("delete from t -- where true\n;", 1),
        ("insert into t values (1) on conflict (x) do update set x = 1; -- delete from t", 0),
    ],
)
def test_the_check_finds_statements(text, count):
    assert len(without_where(text)) == count


def test_functions_migrations_and_the_router():
    frozen = (ROOT / "migrations/releases/SHA256SUMS").read_text()
    patterns = "sql/*/**/*.sql", "migrations/**/*.sql", "python/**/*.sql"
    found = {
        str(path): without_where(path.read_text())
        for pattern in patterns
        for path in ROOT.glob(pattern)
        if f"{path.parent.name}/{path.name}" not in frozen and path.parent.name != "plain"
    }

    assert len(found) > 100
    assert {path: statements for path, statements in found.items() if statements} == {}


def test_the_plain_installation_which_runs_every_release():
    text = _plain.script("pgq_sql", "base", "0004")

    assert "delete from routine r where true" in text
    # Release 0004 replaces the function that has this statement, and no migration calls it.
    assert set(without_where(text)) == {"delete from import_line l"}


def test_the_python_package():
    texts = [
        text
        for path in (ROOT / "python").rglob("*.py")
        for text in strings(ast.parse(path.read_text()))
    ]

    assert any(statement for text in texts for statement in changes(text))
    assert [statement for text in texts for statement in without_where(text)] == []
