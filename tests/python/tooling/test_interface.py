"""The package and the schema keep the interface that tests/interface/names.txt lists."""

import pytest
import typer

import pgq_sql
from interface import outputs
from interface.catalog import describe_defaults, describe_sql
from interface.describe import describe_installation, describe_router
from interface.package import describe_command, describe_object, describe_package
from interface.text import RECORD, incompatibilities, parse, render
from pgq_sql import cli, errors, tracing
from pgq_sql.web._routes import ROUTES
from support.guards import assert_lists
from support.schema.injection import inject, redefine, wrap


def changed(old, new):
    return {line.partition(":")[0] for line in incompatibilities(old, new)}


def assert_kept(current, *, on_router):
    recorded = {
        name: parts
        for name, parts in parse(RECORD.read_text("utf-8")).items()
        if name.startswith("router ") == on_router
    }
    assert recorded
    assert list(incompatibilities(recorded, current)) == [], (
        "restore these, or run `make interface` and give the upgrade step in the changelog"
    )
    assert parse(render(current)) == current


def test_the_interface_is_kept(database):
    current = describe_installation(database)
    assert_kept(current, on_router=False)
    assert [name for name, keys in current.items() if name.startswith("json ") and not keys] == []


def test_the_interface_of_a_router_is_kept(cluster):
    assert_kept(describe_router(cluster.dsn, cluster.shards), on_router=True)


def test_every_command_with_json_output_has_a_sample_run():
    commands = {
        name.removeprefix("command pgq "): parts for name, parts in describe_package().items()
    }
    with_json = {name for name, parts in commands.items() if "--json = False" in parts}
    runs = [run.split() for run in (*outputs.RUNS, *outputs.PROCESS_RUNS, *outputs.ROUTER_RUNS)]
    assert_lists(
        "RUNS in tools/interface/outputs.py",
        {" ".join(run[:2]) if " ".join(run[:2]) in commands else run[0] for run in runs},
        with_json,
    )


def test_sql_changes_are_detected(conn):
    def redeclare(name, old, new):
        (text,) = conn.execute("select pg_get_functiondef(%s::regproc)", [name]).fetchone()
        return f"drop function {name}; {text.replace(old, new, 1)}"

    before = describe_sql(conn)
    conn.execute("set search_path = pgq_sql; set check_function_bodies = off")
    for name, statement in [
        ("function pop", "drop function pop"),
        ("function pop", "create function pop() returns int return 1"),
        ("function pop", redeclare("pop", "DEFAULT 1", "DEFAULT 2")),
        ("function pop", redeclare("pop", "queue text", "name text")),
        ("function pop", redeclare("pop", "n integer", "n bigint")),
        ("function pop", redeclare("pop", ")", ", extra int default 0)")),
        ("function sweep", redeclare("sweep", "count bigint", "count bigint, extra int")),
        ("type claimed_job", "alter type claimed_job add attribute note text"),
        ("view queues", "alter view queues rename column queue to name"),
        ("view subscriptions", "drop view subscriptions"),
    ]:
        with conn.transaction(force_rollback=True):
            conn.execute(statement)
            assert changed(before, describe_sql(conn)) == {f"sql {name}"}, statement


def test_package_changes_are_detected(monkeypatch):
    before = describe_package()
    monkeypatch.delitem(cli._app.COMMANDS, "doctor")
    monkeypatch.setattr(pgq_sql, "__all__", [name for name in pgq_sql.__all__ if name != "Route"])
    monkeypatch.setattr(pgq_sql.AsyncClient, "ack", pgq_sql.Client.ack)
    monkeypatch.setattr(tracing.TracedClient, "pop", lambda _: None, raising=False)
    monkeypatch.setitem(errors._BY_SQLSTATE, "JQ001", pgq_sql.JobNotFound)
    monkeypatch.setattr(next(one for one in ROUTES if one.path == "/workers"), "methods", {"PUT"})
    assert changed(before, describe_package()) == {
        "command pgq doctor",
        "python pgq_sql.Route",
        "python pgq_sql.AsyncClient",
        "python pgq_sql.tracing.TracedClient",
        "route /workers",
        "sqlstate JQ001",
    }


def test_a_changed_default_is_detected(conn):
    before = describe_defaults(conn)
    inject(conn, wrap("create_queue", after="perform alter_queue($1, max_attempts => 99);"))
    assert changed(before, describe_defaults(conn)) == {"queue defaults"}


def test_a_missing_json_key_is_detected(database, conn):
    inject(conn, redefine("get_job_errors", "return;"))
    current = outputs.describe_outputs(database, ["job RETRIED"])
    recorded = {name: parse(RECORD.read_text("utf-8"))[name] for name in current}
    assert "json pgq job RETRIED: - .errors[].attempt" in incompatibilities(recorded, current)
    assert changed(current, recorded) == set()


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
