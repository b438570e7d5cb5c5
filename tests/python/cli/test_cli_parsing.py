"""Parsing of command-line values, table layout and error messages."""

import io
import json
from datetime import UTC, datetime, timedelta

import psycopg
import pytest
import typer
from rich.console import Console

from pgq_sql.cli._input import parsers
from pgq_sql.cli._output import messages, tables
from support.commands.cli import UNREACHABLE, pgq


def test_a_narrow_terminal_keeps_the_numbers():
    row = (123456789, "a" * 50, datetime(2030, 1, 1, tzinfo=UTC), "b" * 80, timedelta(seconds=90))
    console = Console(file=io.StringIO(), width=60, force_terminal=True, color_system=None)
    for wrap in (False, True):
        table = tables.build_table(
            ("id", "queue", "due at", "payload", "age"), [row], 60, wrap=wrap
        )
        with console.capture() as capture:
            console.print(table)
        output = capture.get()
        assert all(text in output for text in ("123456789", "2030-01-01T00:00:00Z", "1m30s"))
        assert (output.count("\n") == 2) != wrap
        assert (output.count("a") == 50 + 4) == wrap


def render(names, rows, width):
    """Render a table whose worker, attempt and due at columns are optional."""
    console = Console(file=io.StringIO(), width=width, force_terminal=True, color_system=None)
    optional = ("worker", "attempt", "due at")
    with console.capture() as capture:
        console.print(tables.build_table(names, rows, width, optional=optional))
    return capture.get()


def test_optional_columns_are_dropped_to_keep_text_readable():
    names = ("id", "worker", "attempt", "due at", "error")
    due = datetime(2030, 1, 1, tzinfo=UTC)
    rows = [(1, "w" * 30, "1/3", due, "e" * 40)]
    rows.append((2, "v" * 30, "1/3", due + timedelta(days=1), "e" * 40))
    wide = render(names, rows, 200)
    assert all(name in wide for name in names)
    # Constant columns are dropped first, then the others in the order listed.
    for width, dropped in (
        (60, ["attempt"]),
        (59, ["worker", "attempt"]),
        (42, ["worker", "attempt"]),
    ):
        assert [name for name in names if name not in render(names, rows, width)] == dropped
    assert "due at" not in render(names, rows, 41)
    narrow = render(names, rows, 30)
    assert narrow.split()[:2] == ["id", "error"]
    assert "e" * 20 in narrow
    # An empty column is dropped before any other.
    rows = [(1, None, "1/3", due, "e" * 40), (2, None, "2/3", due, "e" * 40)]
    assert [name for name in names if name not in render(names, rows, 58)] == ["worker"]


def test_headings_wrap():
    names = ("queue", "dead letter queue", "keep done")
    result = render(names, [("mails", "letters", timedelta(days=7))], 24)
    headings = [*("dead", "letter", "keep"), *("queue", "queue", "done")]
    assert result.split() == [*headings, "mails", "letters", "7d"]


def test_integers():
    assert [parsers.integer()(text) for text in ("7", "-3", 5)] == [7, -3, 5]
    for text in ("", "x", "1.0", "1_0", "9" * 20, "٣"):
        with pytest.raises(typer.BadParameter, match="not an integer"):
            parsers.integer()(text)
    with pytest.raises(typer.BadParameter, match="-1 is less than 0"):
        parsers.integer(0)("-1")


def test_usage_messages():
    for arguments, message in (
        (("job", "x"), "invalid value for 'ID': x is not an integer"),
        (("jobs", "-n", "-1"), "invalid value for '-n': -1 is less than 0."),
        (
            ("jobs", "--after", "9" * 20),
            f"invalid value for '--after': {'9' * 20} is not an integer",
        ),
        (("purge", "mails"), "--yes is required when stdin is not a terminal: Permanently delete"),
        (("enqueue", "q", "--many", "/nowhere"), "/nowhere: no such file or directory."),
    ):
        assert message in pgq(UNREACHABLE, *arguments, fails=True).err


def test_empty_lists(database):
    for command, message in (
        ("queues", "no queues yet; create one with: pgq create NAME\n"),
        ("stats", "no queues yet; create one with: pgq create NAME\n"),
        ("jobs", "no matching jobs\n"),
        ("dead", "no matching dead jobs\n"),
    ):
        result = pgq(database, command)
        assert (result.out, result.err) == ("", message)
        result = pgq(database, command, "--json")
        assert (json.loads(result.out), result.err) == ([], "")


def test_which_errors_mean_unreachable():
    for error, expected in (
        (psycopg.OperationalError("gone"), True),
        (psycopg.errors.AdminShutdown("terminating"), True),
        (psycopg.errors.QueryCanceled("timeout"), False),
        (psycopg.errors.UniqueViolation("twice"), False),
    ):
        assert messages.is_unreachable(error) == expected


def test_sizes_use_the_same_units_as_postgresql():
    sizes = [parsers.size(text) for text in ("1 kB", "500MB", "512Mi", "1.5G")]
    assert sizes == [1024, 500 * 2**20, 512 * 2**20, 3 * 2**29]
    for text in ("500", "0MB", "-1GB", "much"):
        with pytest.raises(typer.BadParameter, match="is not a size"):
            parsers.size(text)
