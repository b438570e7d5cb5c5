"""The package and the schema keep the interface of every release in tests/interface."""

import pytest
import typer

import pgq_sql
from interface import describe, describe_command, describe_object, describe_sql
from pgq_sql import cli, errors
from pgq_sql._schema import _install
from snapshot_interface import FOLDER, incompatibilities, parse, render

SNAPSHOTS = {path.stem: parse(path.read_text("utf-8")) for path in sorted(FOLDER.glob("*.txt"))}
FIRST = SNAPSHOTS["0.1.0"]
FIRST_SQL = {name: lines for name, lines in FIRST.items() if name.startswith("sql ")}


def changed(old, new):
    return {line.partition(":")[0] for line in incompatibilities(old, new)}


@pytest.mark.parametrize("version", SNAPSHOTS)
def test_released_interface_is_kept(conn, version):
    assert list(incompatibilities(SNAPSHOTS[version], describe(conn))) == []


def test_first_snapshot_matches_schema_0001(empty_database, connect):
    _install.migrate(empty_database, to="0001")
    assert describe_sql(connect(empty_database)) == FIRST_SQL


def test_snapshot_text_loses_nothing(conn):
    current = describe(conn)
    assert parse(render(current)) == current


def test_sql_changes_are_detected(conn):
    def redefine(name, old, new):
        (text,) = conn.execute("select pg_get_functiondef(%s::regproc)", [name]).fetchone()
        return f"drop function {name}; {text.replace(old, new, 1)}"

    conn.execute("set search_path = pgq_sql; set check_function_bodies = off")
    for name, statement in [
        ("function pop", "drop function pop"),
        ("function pop", "create function pop() returns int return 1"),
        ("function pop", redefine("pop", "DEFAULT 1", "DEFAULT 2")),
        ("function pop", redefine("pop", "queue text", "name text")),
        ("function pop", redefine("pop", "n integer", "n bigint")),
        ("function pop", redefine("pop", ")", ", extra int default 0)")),
        ("function sweep", redefine("sweep", "count bigint", "count bigint, extra int")),
        ("type claimed_job", "alter type claimed_job add attribute note text"),
        ("view queues", "alter view queues rename column queue to name"),
        ("view subscriptions", "drop view subscriptions"),
    ]:
        with conn.transaction(force_rollback=True):
            conn.execute(statement)
            assert changed(FIRST_SQL, describe_sql(conn)) == {f"sql {name}"}, statement


def test_package_changes_are_detected(conn, monkeypatch):
    commands = [one for one in cli.app.registered_commands if one.callback.__name__ != "doctor"]
    monkeypatch.setattr(cli.app, "registered_commands", commands)
    monkeypatch.setattr(pgq_sql, "__all__", [name for name in pgq_sql.__all__ if name != "Route"])
    monkeypatch.setattr(pgq_sql.AsyncClient, "ack", pgq_sql.Client.ack)
    monkeypatch.setitem(errors._BY_SQLSTATE, "JQ001", pgq_sql.JobNotFound)
    assert changed(FIRST, describe(conn)) == {
        "command pgq doctor",
        "python pgq_sql.Route",
        "python pgq_sql.AsyncClient.ack",
        "python pgq_sql.tracing.TracedAsyncClient.ack",
        "sqlstate JQ001",
    }


@pytest.mark.parametrize(
    ("parameters", "breaks_python", "breaks_command"),
    [
        ("a, b=1, c=2", False, False),
        ("a, b=1, *, c=2", False, False),
        ("a=0, b=1", False, True),  # Typer makes it an option
        ("a, c=2, b=1", True, False),
        ("a, *, b=1", True, False),
        ("a", True, True),
        ("a, b", True, True),
        ("a, b=2", True, True),
        ("a, c=1", True, True),
        ("a, b=1, *, c", True, True),
    ],
)
def test_only_optional_arguments_can_be_added(parameters, breaks_python, breaks_command):
    def interface(parameters):
        function, app = eval(f"lambda {parameters}: None"), typer.Typer()
        app.command()(function)
        command = typer.main.get_command(app)
        return dict([*describe_object("f", function), *describe_command("f", command)])

    found = changed(interface("a, b=1"), interface(parameters))
    assert ("python f" in found, "command f" in found) == (breaks_python, breaks_command)
