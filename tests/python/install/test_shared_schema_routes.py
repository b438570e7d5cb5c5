"""No route of installation, upgrade or removal changes an application in the queue's schema."""

from functools import partial
from itertools import pairwise

import psycopg
import pytest

from pgq_sql._schema import _install
from support.cases import each_of, each_pair
from support.install import plain_sql
from support.install.install_methods import INSTALL_METHODS, NEWEST
from support.install.shared_schema import add_application, application
from support.install.upgrade import (
    OLDER,
    PREVIOUS,
    UNEXPECTED_FINDINGS,
    column,
    previous_in_ci,
    value,
)
from support.integrations.django_project import Project

pytestmark = [pytest.mark.fresh, pytest.mark.one_version]

NOT_EMPTY = "schema pgq_sql is not empty"
DELETES = "the removal of the queue from schema pgq_sql deletes 3 jobs: 1 live, 1 dead and 1 done"
ALLOWED = """
    select proname from pg_proc
    where pronamespace = 'pgq_sql'::regnamespace
      and has_function_privilege('pg_monitor', oid, 'execute')
    union all
    select relname from pg_class
    where relnamespace = 'pgq_sql'::regnamespace
      and has_table_privilege('pg_monitor', oid, 'select')"""


@pytest.fixture
def conn(empty_database):
    with psycopg.connect(empty_database, autocommit=True) as conn:
        yield conn


@pytest.fixture
def role(server, empty_database):
    name, _ = server.create_role()
    yield name
    server.drop_role(name, psycopg.conninfo.conninfo_to_dict(empty_database)["dbname"])


def django(dsn, start, end, folder):
    """Migrate as a project does whose earlier migrations another tool has run."""
    return Project(folder, dsn).manage("migrate", "pgq_sql", end, "--skip-checks")


UPGRADES = {name: method.migrate for name, method in INSTALL_METHODS.items()} | {"django": django}
del UPGRADES["psql -f pgq_sql.sql"]  # It only installs.


def assert_healthy(conn):
    assert value(conn, "select pgq_sql.schema_version()") == NEWEST
    assert column(conn, f"{UNEXPECTED_FINDINGS} and subject !~ '^pid'") == []


@pytest.mark.parametrize(
    "name", each_of(INSTALL_METHODS, in_ci=["psql -f pgq_sql.sql", "alembic --sql"])
)
def test_installation_and_removal(name, empty_database, conn, role, tmp_path):
    method, before = INSTALL_METHODS[name], add_application(conn, role)

    done = method.up(empty_database, "pgq_sql", tmp_path)
    assert (done.out + done.err).count(NOT_EMPTY) == 1
    assert application(conn) == before
    assert_healthy(conn)

    conn.execute("""
        select pgq_sql.create_queue('q', keep_done => '1 day'), pgq_sql.enqueue('q');
        select pgq_sql.cancel(job_id) from pgq_sql.enqueue('q');
        select pgq_sql.dead_letter_job(job_id) from pgq_sql.enqueue('q')""")
    with pytest.raises((AssertionError, psycopg.Error), match="would delete live or dead jobs"):
        method.down(empty_database, "pgq_sql", tmp_path)
    assert value(conn, "select count(*) from pgq_sql.all_jobs") == 3
    assert_healthy(conn)
    done = method.down(empty_database, "pgq_sql", tmp_path, force=True)
    assert (done.out + done.err).count(DELETES) == 1
    assert application(conn) == before
    functions = (
        "select proname from pg_proc where pronamespace = 'pgq_sql'::regnamespace order by 1"
    )
    assert column(conn, functions) == ["_settings", "app_close", "app_secret", "app_vat"]
    assert value(conn, "select obj_description('pgq_sql'::regnamespace)") is None


@pytest.mark.parametrize("name", each_of(INSTALL_METHODS, in_ci=["psql -f pgq_sql.sql"]))
def test_a_removal_keeps_an_empty_schema_that_is_declared_as_shared(
    name, empty_database, conn, tmp_path
):
    conn.execute("create schema pgq_sql; comment on schema pgq_sql is 'Shared with pgq_sql'")
    INSTALL_METHODS[name].up(empty_database, "pgq_sql", tmp_path)
    INSTALL_METHODS[name].down(empty_database, "pgq_sql", tmp_path)
    assert value(conn, "select obj_description('pgq_sql'::regnamespace)") == "Shared with pgq_sql"


@pytest.mark.lab
def test_installation_and_removal_with_django(empty_database, conn, role, tmp_path):
    before, project = add_application(conn, role), Project(tmp_path, empty_database)
    assert project.manage("migrate").stderr.count(NOT_EMPTY) == 1
    assert application(conn) == before
    assert_healthy(conn)
    project.manage("migrate", "pgq_sql", "zero")
    assert application(conn) == before


@pytest.mark.parametrize(
    ("route", "release"), each_pair(UPGRADES, OLDER, in_ci=[("alembic --sql", PREVIOUS)])
)
def test_upgrade(route, release, old_database, tmp_path):
    with psycopg.connect(old_database, autocommit=True) as conn:
        before = add_application(conn, "pg_monitor")
        UPGRADES[route](old_database, release, NEWEST, tmp_path)
        assert application(conn) == before
        assert_healthy(conn)


@pytest.mark.parametrize("release", previous_in_ci())
def test_an_upgraded_role_has_the_privileges_of_a_new_one(release, old_database, database):
    grant = "select pgq_sql.grant_access('pg_monitor', 'worker')"
    with (
        psycopg.connect(old_database, autocommit=True) as upgraded,
        psycopg.connect(database, autocommit=True) as new,
    ):
        for conn in upgraded, new:
            conn.execute(grant)
            add_application(conn, "pg_monitor")
        _install.migrate(old_database)
        allowed = set(column(upgraded, ALLOWED))
        assert allowed == set(column(new, ALLOWED))
        assert {"claim", "wait_advice", "app_secret", "app_orders"} <= allowed
        assert not {"purge_queue", "_early_objects", "job"} & allowed


@pytest.mark.parametrize("release", [PREVIOUS])
def test_upgrade_with_the_file_of_changes(old_database):
    with psycopg.connect(old_database, autocommit=True) as conn:
        before = add_application(conn, "pg_monitor")
        conn.execute(plain_sql.upgrade())
        assert application(conn) == before
        assert_healthy(conn)


@pytest.mark.parametrize("route", ["pgq migrate", "alembic", "plain SQL"])
@pytest.mark.lab
def test_migrations_that_end_at_earlier_releases(route, empty_database, conn, role, tmp_path):
    """An application's revisions name each release, and a new database runs all of them."""
    _install.migrate(empty_database, to="0001")
    add_application(conn, role)
    conn.execute("drop function pgq_sql._settings(uuid)")  # Release 0001 needs the name.
    before = application(conn)
    migrate = partial(UPGRADES[route], empty_database)
    stops = [*OLDER, NEWEST, PREVIOUS, "0003", "0001"]
    for start, end in pairwise(stops):
        done = migrate(start, end, tmp_path)
        assert application(conn) == before, end
        assert ("Upgrade to 0007" in done.out + done.err) == (end < "0007")
