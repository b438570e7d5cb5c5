"""`pgq migrate MODULE:TASKS` installs the schema, and creates and updates the declared queues."""

import json
import sys
from itertools import count

import pytest

from support.commands.cli import UNREACHABLE, assert_usage_error, pgq

SOURCE = """
from datetime import timedelta
from psycopg_pool import ConnectionPool
from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks

tasks = Tasks({client})
tasks.task("send", queue="mail")(lambda: None)
tasks.task("other")(lambda: None)
tasks.queue("mail", {settings})
"""


@pytest.fixture
def app(tmp_path, monkeypatch):
    """Writes a version of the application, and returns its path."""
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "path_importer_cache", {})
    names = []

    def write(settings="", client="Client()", numbers=count()):  # noqa: B008
        names.append(name := f"declaring_{next(numbers)}")
        (tmp_path / f"{name}.py").write_text(SOURCE.format(client=client, settings=settings))
        sys.path_importer_cache.clear()
        return f"{name}:tasks"

    yield write
    for name in names:
        sys.modules.pop(name, None)


def limits(conn, schema="pgq_sql"):
    return dict(conn.execute(f"select queue, rate_limit from {schema}.queues"))


def has_schema(conn, schema):
    return conn.execute("select to_regnamespace(%s) is not null", [schema]).fetchone()[0]


def test_it_creates_updates_and_resets(app, database, conn):
    def migrate(settings):
        return pgq(database, "migrate", app(settings)).out.splitlines()[1:]

    first = "rate_limit=5, retry_for=timedelta(hours=1), dead_letter_queue='spent'"
    assert migrate(first) == [f"Created queue {name}" for name in ("default", "spent", "mail")]
    assert migrate(first) == ["The queues are as declared"]
    assert migrate("rate_limit=7") == ["Changed the settings of queue mail"]
    assert migrate("") == ["The queues are as declared"]
    assert limits(conn) == {"default": None, "spent": None, "mail": 7}
    done = pgq(database, "migrate", app("rate_limit=None"), "--json")
    assert json.loads(done.out)["queues"] == {"mail": "changed"}
    assert limits(conn)["mail"] is None


@pytest.mark.parametrize("kind", ["Client", "AsyncClient"])
@pytest.mark.fresh
def test_it_installs_where_the_client_points(app, database, conn, kind):
    pgq(UNREACHABLE, "migrate", app(client=f"{kind}({database!r}, schema='own')"))
    assert set(limits(conn, "own")) == {"default", "mail"}


@pytest.mark.fresh
def test_the_options_replace_the_database_of_the_client(app, database, conn):
    path = app(client=f"Client({UNREACHABLE!r})")
    assert f"the client of {path}" in pgq(database, "migrate", path, fails=True).err
    pgq(UNREACHABLE, "migrate", path, "--dsn", database, "--schema", "own")
    assert set(limits(conn, "own")) == {"default", "mail"}


def test_a_client_with_a_pool_needs_a_connection_string(app, database, conn):
    path = app(client=f"Client(ConnectionPool({UNREACHABLE!r}, open=False))")
    assert "--dsn" in pgq("", "migrate", path, fails=True).err
    pgq(database, "migrate", path)
    assert set(limits(conn)) == {"default", "mail"}


def test_bad_tasks_fail_before_the_migration(app, database, conn):
    bad = ["nowhere:tasks", "os:path", "head", app("color=1"), app("dead_letter_queue='mail'")]
    for path in bad:
        pgq(database, "migrate", path, "--schema", "own", fails=True)
    assert not has_schema(conn, "own")


def test_an_invalid_setting_changes_no_queue(app, database, conn):
    failed = pgq(database, "migrate", app("max_attempts=0"), fails=True)
    assert "queue mail: max_attempts" in failed.err
    assert limits(conn) == {}


def test_check_changes_nothing(app, database, conn):
    path = app("rate_limit=5")
    failed = pgq(database, "migrate", path, "--check", fails=True)
    assert failed.err.endswith(f"not as declared: default, mail. Run: pgq migrate {path}\n")
    assert limits(conn) == {}
    pgq(database, "migrate", path)
    pgq(database, "migrate", path, "--check")


def test_another_release_is_rejected(app):
    assert_usage_error(f"migrate {app()} --to 0012")
    assert_usage_error(f"migrate {app()} --to base --downgrade")


def test_it_applies_named_limits_and_so_repairs_a_worker(app, database, client):
    def declaring(amount):
        return app(f"limits=[tasks.limit('api', {amount}, timedelta(minutes=1))]")

    def migrate(path):
        return pgq(database, "migrate", path).out.splitlines()[1:]

    def stored():
        return [(one.amount, one.queues) for one in client.limits()]

    migrate(app())
    path = declaring(5)
    failed = pgq(database, "migrate", path, "--check", fails=True)
    assert "limits are not as declared: api; these queues are not as declared: mail" in failed.err
    assert stored() == []
    failed = pgq(database, "worker", path, "--queue", "m*", "--until-idle", fails=True)
    assert f"pgq migrate {path}" in failed.err
    assert stored() == [(5, [])]  # a worker creates a limit, but changes no queue
    client.drop_limit("api")
    assert migrate(path) == ["Created limit api", "Changed the settings of queue mail"]
    pgq(database, "worker", declaring(5), "--until-idle")
    done = pgq(database, "migrate", declaring(6), "--json")
    assert json.loads(done.out)["limits"] == {"api": "changed"}
    assert (migrate(app()), stored()) == (["The queues are as declared"], [(6, ["mail"])])
    migrate(app("limits=None"))
    assert stored() == [(6, [])]
