"""Runs each pgTAP file of tests/sql in a database of its own and counts its assertions."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from support.fixtures import dbname_of
from support.pgtap import FILES, parse
from support.servers import Connection, Server, psql

Record = Callable[[str, object], None]

SCRIPT = "PGQ_TEST_PGTAP"
"""The environment's variable with a pgtap.sql, for servers without the extension."""


@pytest.fixture
def pgtap(server: Server, database: str, admin: Connection) -> str:
    """The administrator's URI of a database with pgTAP; skips where the server has none."""
    if psql() is None:
        pytest.skip("no psql on PATH")
    admin.execute("create schema tap")
    if admin.execute("select 1 from pg_available_extensions where name = 'pgtap'").fetchone():
        admin.execute("create extension pgtap schema tap")
    elif SCRIPT in os.environ:
        admin.execute("set search_path = tap")
        admin.execute(Path(os.environ[SCRIPT]).read_bytes())
    else:
        pytest.skip("the server has no pgtap extension")
    return server.script_dsn(dbname_of(database))


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_pgtap(path: Path, pgtap: str, record_property: Record) -> None:
    program = psql()
    assert program is not None
    command = [program, "-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-f", str(path), pgtap]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)
    tap = parse(done.stdout)
    problems = tap.problems
    if done.returncode:
        problems.append(f"psql ended with {done.returncode}")
    assert not problems, "\n".join([*problems, done.stdout, done.stderr])
    record_property("assertions", tap.passed)


@pytest.mark.parametrize(
    ("output", "problem"),
    [
        ("1..2\nok 1 - a\nok 2", None),
        ("1..1\n    1..1\n    ok 1 - inner\nok 1 - outer", None),
        ("1..1\nok 1\n1..1", "2 plans instead of one"),
        ("ok 1 - a\n", "0 plans instead of one"),
        ("1..2\nok 1 - a\n", "2 assertions planned, 1 run"),
        ("1..2\nok 1 - a\nnot ok 2 - b\n# why", "not ok 2 - b"),
        ("1..1\nnot ok 1 - b # TODO later\n", None),
        ("1..1\nok 1 - b # SKIP not here\n", None),
        ("1..0\n", "no assertion"),
        ("", "0 plans instead of one"),
    ],
)
def test_tap_parser(output: str, problem: str | None) -> None:
    assert parse(output).problems == ([] if problem is None else [problem])
