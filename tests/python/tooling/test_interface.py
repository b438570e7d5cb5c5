"""The package and the schema keep the interface of every release in tests/interface."""

import pytest
import typer
from starlette.responses import Response
from starlette.routing import Route, Router

import pgq_sql
from interface import defaults, outputs
from interface.catalog import describe_sql
from interface.dashboard import describe_dashboard
from interface.package import describe_command, describe_object, describe_package
from interface.routing import describe_router
from interface.text import difference, incompatibilities, parse, render, snapshots
from pgq_sql import cli, errors
from pgq_sql._schema import _install
from support.guards import assert_lists
from support.schema.injection import inject, redefine, wrap

SNAPSHOTS = snapshots()

# The prefix of a heading determines the test that checks it. The first match counts.
PARTS = {
    "sql": ("sql ",),
    "defaults": ("queue ",),
    "dashboard": ("route ",),
    "router": ("router ", "json pgq router "),
    "outputs": ("json ",),
    "package": ("",),
}


def released(part, version="0.2.0"):
    return {
        name: lines
        for name, lines in SNAPSHOTS[version].items()
        if part == next(one for one, prefixes in PARTS.items() if name.startswith(prefixes))
    }


FIRST_SQL = released("sql", "0.1.0")


def changed(old, new):
    return {line.partition(":")[0] for line in incompatibilities(old, new)}


def assert_kept(part, current):
    for version in SNAPSHOTS:
        assert list(incompatibilities(released(part, version), current)) == [], (
            f"restore these parts of the interface of {version}"
        )
    assert parse(render(current)) == current


def test_a_snapshot_is_restored_from_its_differences(tmp_path):
    old = {"kept": ["a"], "changed": ["a", "b"], "removed": []}
    new = {"kept": ["a"], "changed": ["a"], "added": []}
    (tmp_path / "0.9.0.txt").write_text(render(old))
    (tmp_path / "0.10.0.txt").write_text(render(difference(old, new)))

    assert "kept" not in difference(old, new)
    assert snapshots(tmp_path) == {"0.9.0": old, "0.10.0": new}


def test_sql_is_kept(conn):
    assert_kept("sql", describe_sql(conn))


def test_package_is_kept():
    assert_kept("package", describe_package())


def test_queue_defaults_are_kept(conn):
    assert_kept("defaults", defaults.describe_defaults(conn))


def test_dashboard_is_kept(database):
    assert_kept("dashboard", describe_dashboard(database))


def test_json_keys_are_kept(database):
    current = outputs.describe_outputs(database)
    assert_kept("outputs", current)
    assert [name for name, keys in current.items() if not keys] == []


def test_router_is_kept(cluster):
    current = outputs.describe_router_outputs(cluster.dsn, cluster.shards)
    assert_kept("router", current | describe_router(cluster.dsn, cluster.shards))


def test_every_command_with_json_output_has_a_sample_run():
    commands = {
        name.removeprefix("command pgq "): lines for name, lines in describe_package().items()
    }
    with_json = {name for name, lines in commands.items() if "flag --json = False" in lines}
    runs = [run.split() for run in (*outputs.RUNS, *outputs.PROCESS_RUNS, *outputs.ROUTER_RUNS)]
    assert_lists(
        "RUNS in tools/interface/outputs.py",
        {" ".join(run[:2]) if " ".join(run[:2]) in commands else run[0] for run in runs},
        with_json,
    )


@pytest.mark.quick
def test_the_default_of_every_queue_option_is_observed(conn):
    (names,) = conn.execute("select pgq_sql._queue_option_names()").fetchone()
    assert_lists("OPTIONS in tools/interface/defaults.py", defaults.OPTIONS, names)


def test_first_snapshot_matches_schema_0001(empty_database, connect):
    _install.migrate(empty_database, to="0001")
    assert describe_sql(connect(empty_database)) == FIRST_SQL


def test_sql_changes_are_detected(conn):
    def redeclare(name, old, new):
        (text,) = conn.execute("select pg_get_functiondef(%s::regproc)", [name]).fetchone()
        return f"drop function {name}; {text.replace(old, new, 1)}"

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
            assert changed(FIRST_SQL, describe_sql(conn)) == {f"sql {name}"}, statement


def test_package_changes_are_detected(monkeypatch):
    monkeypatch.delitem(cli._app.COMMANDS, "doctor")
    monkeypatch.setattr(pgq_sql, "__all__", [name for name in pgq_sql.__all__ if name != "Route"])
    monkeypatch.setattr(pgq_sql.AsyncClient, "ack", pgq_sql.Client.ack)
    monkeypatch.setitem(errors._BY_SQLSTATE, "JQ001", pgq_sql.JobNotFound)
    assert changed(released("package", "0.1.0"), describe_package()) == {
        "command pgq doctor",
        "python pgq_sql.Route",
        "python pgq_sql.AsyncClient.ack",
        "python pgq_sql.tracing.TracedAsyncClient.ack",
        "sqlstate JQ001",
    }


def test_changed_defaults_are_detected(conn):
    for heading, arguments in {
        "settings": "max_attempts => 6",
        "option group_order": """options => '{"group_order": "round_robin"}'""",
        "option max_backlog": """options => '{"max_backlog": 1000}'""",
        "option max_run_time": """options => '{"max_run_time": "1 day"}'""",
    }.items():
        with conn.transaction(force_rollback=True):
            inject(conn, wrap("create_queue", after=f"perform alter_queue($1, {arguments});"))
            old, new = released("defaults"), defaults.describe_defaults(conn)
        assert changed(old, new) == {f"queue {heading}"}
        if heading != "settings":  # the effect differs too, and not only the stored value
            assert not set(old[f"queue {heading}"]) & set(new[f"queue {heading}"])


@pytest.mark.slow
def test_dashboard_changes_are_detected(database, monkeypatch):
    def reading(*names, status=200):
        def endpoint(request):
            return Response(str([request.query_params.get(name) for name in names]), status)

        return endpoint

    def without_task_filter(request):
        unknown = {"task", "unknown"}.intersection(request.query_params)
        return reading("after", "id", "outcome", status=400 if unknown else 200)(request)

    replacements = {
        "/workers": None,
        "/matching/{action}": None,  # omitted because it takes most of the time
        "/jobs": Route("/jobs", without_task_filter),
        "/dead": Route("/dead", reading("after", "outcome", "name")),
        "/queue/pause": Route("/queue/pause", reading("name", status=303), methods=["PUT"]),
        "/letters/redrive": Route(
            "/letters/redrive", reading("queue", status=303), methods=["POST"]
        ),
        # Additions are compatible.
        "/schedules": Route("/schedules", reading("after", "outcome", "search")),
    }
    construct = Router.__init__

    def with_replacements(self, routes, **options):
        routes = [replacements.get(route.path, route) for route in routes]
        construct(self, [Route("/new", reading()), *filter(None, routes)], **options)

    monkeypatch.setattr(Router, "__init__", with_replacements)
    old = {name: lines for name, lines in released("dashboard").items() if "/matching" not in name}
    assert set(incompatibilities(old, describe_dashboard(database))) == {
        "route GET /workers: removed",
        "route GET /jobs: - query task",
        "route GET /dead: - query queue",
        "route POST /queue/pause: removed",
        "route GET /letters/redrive: removed",
        "route POST /letters/redrive: - form count",
        "route POST /letters/redrive: - form last_id",
    }


def test_missing_json_keys_are_detected(database, conn):
    inject(conn, redefine("get_job_errors", "return;"))
    current = outputs.describe_outputs(database, ["job RETRIED"])
    old = {name: released("outputs")[name] for name in current}
    assert "json pgq job RETRIED: - .errors[].attempt" in incompatibilities(old, current)
    extended = {name: [*lines, ".added"] for name, lines in current.items()}
    assert list(incompatibilities(current, extended)) == []


@pytest.mark.slow
def test_router_changes_are_detected(cluster, connect):
    conn = connect(cluster.dsn)
    inject(
        conn,
        wrap("pause_queue", before="queue := 'on shard 0';"),
        redefine("cancel", "raise feature_not_supported;"),
        redefine("ack", "return 'gone';"),
    )
    conn.execute("drop function pgq_sql.queue_shard; drop view pgq_sql.dedup_keys")
    conn.execute("alter type pgq_sql.claimed_job add attribute note text")
    old = {name: lines for name, lines in released("router").items() if "json pgq" not in name}
    assert changed(old, describe_router(cluster.dsn, cluster.shards)) == {
        *(f"router function {name}" for name in ("pause_queue", "cancel", "ack", "queue_shard")),
        "router view dedup_keys",
        "router type claimed_job",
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
