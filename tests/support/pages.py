"""Reads and runs the examples of the manual."""

import re
import shlex

from support.commands.cli import pgq
from support.postgres.servers import ROOT

STATEMENT = re.compile(r"(.*?);(?:  -- [^\n]*)?\n(?:-- ([^\n]*)\n)?", re.DOTALL)
"""A statement and, in an optional comment on the next line, the row that it returns."""


def text_of(page):
    """Return a page, or for `path#Heading` that section with its subsections."""
    path, _, heading = page.partition("#")
    text = (ROOT / path).read_text()
    if not heading:
        return text
    prose = re.sub(r"(?ms)^```.*?^```", lambda block: " " * len(block[0]), text)
    start = re.search(rf"(?m)^(#+) {re.escape(heading)}$", prose)
    assert start, f"{path} has no heading {heading!r}"
    end = re.compile(rf"(?m)^#{{1,{len(start[1])}}} |\Z").search(prose, start.end())
    return text[start.start() : end.start()]


def code(page, language):
    text = text_of(page)
    blocks = re.findall(rf"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)
    assert blocks
    return "".join(blocks)


def files_of(page):
    """Return the source of each Python block by the file that its first line names."""
    text = text_of(page)
    files = dict(re.findall(r"(?ms)^```python\n# (\S+\.py)\n(.*?)^```", text))
    assert len(files) == text.count("```python\n")
    return files


def write_files(page, folder):
    for name, source in files_of(page).items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(source)


def session(page):
    """Return each command of the console blocks with the output that follows it."""
    return re.findall(r"(?m)^\$ (.*)\n((?:[^$].*\n)*)", code(page, "console"))


def create_queues(page, dsn):
    """Run the page's commands `pgq create` and `pgq alter`."""
    commands = re.findall(r"(?m)(?:^|`|\$ )pgq ((?:create|alter) [^`\n]+)", text_of(page))
    for command in commands:
        pgq(dsn, *shlex.split(command))


def queue_statements(page):
    """Return the page's SQL calls that create or alter a queue."""
    return re.findall(r"select pgq_sql\.(?:create|alter)_queue\([^()]*\)", text_of(page))


def shows(expected, output):
    """Return whether the output has this text, in which … stands for any other."""
    return re.search(".*".join(map(re.escape, expected.split("…"))), output, re.DOTALL)


def set_clock(conn, base, seconds):
    """Make the queue's time the SQL expression `base` plus some seconds.

    This is much cheaper in a database from `support.integrations.clock`, where `base` must be
    "clock_timestamp()" or a constant.
    """
    offset = f"interval '{seconds:.3f} s'"
    if not conn.execute("select from pg_namespace where nspname = 'test_clock'").rowcount:
        conn.execute(
            "create or replace function pgq_sql._now() returns timestamptz language sql"
            f" return {base} + {offset}"
        )
    elif base == "clock_timestamp()":
        conn.execute(f"""
            select setval('test_clock.ahead', (1e6 * extract(epoch from {offset}))::bigint),
              setval('test_clock.stopped_at', 1, false)""")
    else:
        assert base.startswith("timestamptz '")
        microseconds = f"(1e6 * extract(epoch from {base} + {offset}))::bigint"
        conn.execute(f"select setval('test_clock.stopped_at', {microseconds})")


def run_statement(conn, statement, expected):
    """Run a statement, and compare its only row with `expected` unless that is empty."""
    result = conn.execute(statement).pgresult
    if expected:
        assert result.ntuples == 1, f"{statement}: returned {result.ntuples} rows"
        values = (result.get_value(0, column) for column in range(result.nfields))
        row = " | ".join("null" if value is None else value.decode() for value in values)
        assert row == expected, f"{statement}: returned {row}"


def run_sql(conn, page, pause):
    """Run the page's SQL. Pauses and pg_sleep advance the queue's clock instead of waiting."""
    (start,) = conn.execute("select now()").fetchone()
    elapsed = 0
    for statement, expected in STATEMENT.findall(code(page, "sql")):
        if sleep := re.fullmatch(r"select pg_sleep\((\d+)\)", statement):
            elapsed += int(sleep[1])
            continue
        elapsed += pause
        set_clock(conn, f"timestamptz '{start}'", elapsed)
        run_statement(conn, statement, expected)
    set_clock(conn, "clock_timestamp()", elapsed)


def queue_is_empty(conn):
    return conn.execute("select count(*) from pgq_sql.jobs").fetchone() == (0,)
