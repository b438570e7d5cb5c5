"""Output and exit codes of `pgq migrate`, `pgq sql` and `pgq version`."""

from __future__ import annotations

import socket
import sys
from importlib import metadata
from pathlib import Path
from unittest.mock import Mock

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql._schema import _install
from support.fixtures import dbname_of
from support.install.install_methods import NEWEST, ODD_SCHEMA, pgq, run
from support.install.upgrade import OLDER
from support.postgres.servers import Server


@pytest.fixture
def closed_port() -> str:
    """A connection string that leads to a closed port."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    return f"postgresql://127.0.0.1:{port}/x"


def test_version() -> None:
    result = pgq(None, "version").out
    assert result == f"pgq_sql {metadata.version('pgq_sql')}, schema release {NEWEST}\n"


def test_migrate_reports_the_change(empty_database: str) -> None:
    def out(*arguments: str) -> str:
        return pgq(empty_database, "migrate", *arguments).out

    assert out() == f'schema "pgq_sql" went from base to {NEWEST}\n'
    assert out() == f'schema "pgq_sql" is at {NEWEST}: nothing to do\n'
    assert out("--downgrade", "--to", NEWEST) == f'schema "pgq_sql" is at {NEWEST}: nothing to do\n'
    assert out("--downgrade", "--to", "base") == f'schema "pgq_sql" went from {NEWEST} to base\n'
    assert out("--downgrade", "--to", "base") == 'schema "pgq_sql" is at base: nothing to do\n'


def test_check_changes_nothing(empty_database: str, database: str) -> None:
    behind = pgq(empty_database, "migrate", "--check", fails=True)
    assert (behind.code, behind.out) == (1, 'schema "pgq_sql" is at base\n')
    assert behind.err == f"pgq: the schema is not at {NEWEST}. Run: pgq migrate\n"
    with psycopg.connect(empty_database) as conn:
        assert _install.installed(conn) == "base"
    assert pgq(database, "migrate", "--check").out == f'schema "pgq_sql" is at {NEWEST}\n'


def test_check_without_permission(server: Server, database: str) -> None:
    name, password = server.create_role()
    try:
        dsn = server.dsn(dbname_of(database), name, password)
        result = pgq(dsn, "migrate", "--check", fails=True)
    finally:
        server.drop_role(name)
    assert result.err == (
        "pgq: permission denied for schema pgq_sql. The role needs a capability, which the owner"
        " can give with pgq grant.\n"
    )


def test_a_downgrade_requires_the_flag(database: str) -> None:
    result = pgq(database, "migrate", "--to", "base", fails=True)
    assert result.code == 1
    assert "Pass --downgrade" in result.err
    with psycopg.connect(database) as conn:
        assert _install.installed(conn) == NEWEST


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (
            ("migrate", "--to", "0999"),
            f"no release 0999. Choose one of base, {', '.join(OLDER)}, {NEWEST}, head.",
        ),
        (("migrate", "--check", "--to", "0999"), "no release 0999"),
        (("sql", "--from", "0999"), "no release 0999"),
        (("sql", "--to", "0999"), "no release 0999"),
        (("migrate", "--downgrade"), "--downgrade needs --to"),
        (("migrate", "--nonsense"), "no such option"),
        (("nonsense",), "no such command"),
    ],
)
def test_wrong_usage(arguments: tuple[str, ...], message: str, database: str) -> None:
    result = pgq(database, *arguments, fails=True)
    assert result.code == 2
    assert message in result.err


def test_no_arguments_print_the_help() -> None:
    result = run(sys.executable, "-m", "pgq_sql", fails=True)
    assert result.code == 2
    assert "migrate" in result.out + result.err


def test_unreachable_database(closed_port: str, server: Server) -> None:
    for dsn, message in (
        (closed_port, "Connection refused"),
        (server.dsn("no_such_database"), 'database "no_such_database" does not exist'),
        ("nonsense", "not a connection string"),
        ("postgresql+psycopg://127.0.0.1/x?nonsense=1", "not a connection string"),
    ):
        for arguments in ((), ("--check",)):
            result = pgq(dsn, "migrate", *arguments, fails=True)
            assert result.code == 3
            assert message in result.err
            assert result.err.count("\n") == 1
            assert result.err.endswith(" Check PGQ_DSN.\n")


def test_default_connect_timeout(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    connect = Mock()
    monkeypatch.setattr(psycopg, "connect", connect)
    monkeypatch.delenv("PGCONNECT_TIMEOUT", raising=False)
    _install.connect("host=x")
    _install.connect("host=x connect_timeout=3")
    monkeypatch.setenv("PGCONNECT_TIMEOUT", "5")
    _install.connect("host=x")
    asked = [conninfo_to_dict(call.args[0]) for call in connect.call_args_list]
    assert [each.get("connect_timeout") for each in asked] == ["10", "3", None]


def test_schema_names(empty_database: str) -> None:
    result = pgq(empty_database, "migrate", "--schema", "", fails=True)
    assert result.err == "pgq: the schema name is empty or contains NUL. Choose another.\n"
    result = pgq(empty_database, "migrate", "--schema", "x" * 64, fails=True)
    assert "longer than 63 bytes. Choose a shorter one." in result.err
    assert pgq(empty_database, "migrate", "--schema", ODD_SCHEMA).out.startswith(
        f'schema "{ODD_SCHEMA}" went'
    )


def test_sources_of_the_connection_string(empty_database: str, closed_port: str) -> None:
    parts = conninfo_to_dict(empty_database)
    sqlalchemy = empty_database.replace("postgresql://", "postgresql+psycopg://", 1)
    libpq = {f"PG{name.upper()}": str(parts[name]) for name in ("host", "port", "user", "password")}
    libpq["PGDATABASE"] = str(parts["dbname"])
    check = ("migrate", "--check", "--to", "base")
    wanted = 'schema "pgq_sql" is at base\n'
    assert pgq(empty_database, *check).out == wanted
    assert pgq(sqlalchemy, *check).out == wanted
    assert pgq(closed_port, *check, "--dsn", empty_database).out == wanted
    assert pgq(None, *check, env=libpq).out == wanted
    assert pgq("", *check, env=libpq).out == wanted


def test_sql_is_plain_sql() -> None:
    result = pgq(None, "sql").out
    assert not [line for line in result.splitlines() if line.startswith("\\")]
    assert result.count("\nbegin;\n") == result.count("\ncommit;\n") == 1
    assert pgq(None, "sql", "--from", "base", "--to", "head", "--schema", "pgq_sql").out == result
    narrow = {"PYTHONIOENCODING": "latin-1", "PYTHONUTF8": "0"}
    odd = pgq(None, "sql", "--schema", "\N{SNOWMAN}", env=narrow).out
    assert odd.replace("\N{SNOWMAN}", "pgq_sql") == result


def test_a_closed_pipe_prints_no_error() -> None:
    result = run("sh", "-c", f"'{sys.executable}' -m pgq_sql sql | head -n 1")
    assert result.err == ""


def test_without_the_extra(tmp_path: Path) -> None:
    (tmp_path / "typer.py").write_text("raise ModuleNotFoundError(name='typer')")
    result = run(sys.executable, "-m", "pgq_sql", "version", cwd=tmp_path, fails=True)
    assert result.err == "pgq needs typer: pip install 'pgq_sql[standard]'\n"
