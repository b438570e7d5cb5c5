"""Django's migrations give the same schema as the other install methods."""

from importlib import resources, util

import pytest

from pgq_sql._schema import _install, _releases
from support.install.install_methods import NEWEST, ODD_SCHEMA, psql
from support.integrations.django_project import Project, database_settings
from support.schema import catalog

RELEASES = _releases.path()[1:]

# Django selects psycopg2 if it cannot import psycopg, which pgq_sql itself needs afterwards.
USE_PSYCOPG2 = """
    import sys
    sys.modules["psycopg"] = None
    import django.db.backends.postgresql.base as base
    assert not base.is_psycopg3
    del sys.modules["psycopg"]
"""

START = """
        from django.core.management import CommandError, call_command
        from django.db import connection
        from django.test import override_settings
        from pgq_sql._schema import _install
        from pgq_sql.django import _settings, client

        def release():
            with _install.connect(_settings.conninfo()) as conn:
                return _install.installed(conn, _settings.current().schema)
"""


@pytest.fixture
def new_project(tmp_path, empty_database):
    """A project whose database has no schema."""
    return Project(tmp_path, empty_database)


def test_every_release_has_one_migration():
    files = resources.files("pgq_sql.django").joinpath("migrations").iterdir()
    assert sorted(file.name[:4] for file in files if file.name[0].isdigit()) == RELEASES, (
        "give each release one file in pgq_sql/django/migrations, as `make open-release` does"
    )


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
def test_migrate_installs_the_same_catalog(new_project, connect, database, conn, driver):
    if driver == "psycopg2":
        if util.find_spec(driver) is None:
            pytest.skip("psycopg2 is not installed")
        new_project.write("settings.py", USE_PSYCOPG2)
    new_project.write(
        "settings.py",
        f"""
        PGQ = {{"SCHEMA": {ODD_SCHEMA!r}, "QUEUES": {{"q": {{"dead_letter_queue": "d"}}}}}}
        DATABASES["default"]["OPTIONS"] = {{
            "options": "-c search_path=public -c default_transaction_isolation=serializable"
        }}
        """,
    )
    new_project.script(f"""{START}
        from django.db.migrations.loader import MigrationLoader

        graph = MigrationLoader(None).graph
        (leaf,) = graph.leaf_nodes("pgq_sql")
        assert [name[:4] for _, name in graph.forwards_plan(leaf)] == {RELEASES!r}
        call_command("migrate")
        call_command("makemigrations", check=True)
        with connection.cursor() as cursor:
            cursor.execute("select current_setting('search_path'), current_setting('lock_timeout')")
            assert cursor.fetchone() == ("public", "0")
        client.enqueue("q", {{}})
    """)
    _install.migrate(database, schema=ODD_SCHEMA)
    assert catalog.read(connect(new_project.dsn), ODD_SCHEMA) == catalog.read(conn, ODD_SCHEMA)
    done = _install.migrate(new_project.dsn, schema=ODD_SCHEMA)
    assert done == _install.Change(NEWEST, NEWEST, repaired=False)


@pytest.mark.lab
def test_several_steps_share_a_transaction_and_keep_the_jobs(new_project, connect):
    _install.migrate(new_project.dsn, to="0001")
    conn = connect(new_project.dsn)
    conn.execute("select pgq_sql.create_queue('q'); select pgq_sql.enqueue('q', '{}')")
    done = new_project.script(f"""{START}
        from django.core.management.commands.migrate import Command

        class Migrate(Command):
            def migration_progress_callback(self, action, *_):
                if action in ("apply_success", "unapply_success"):
                    print(release())

        with _install.connect(_settings.conninfo()) as other, connection.cursor() as cursor:
            other.execute("select from pgq_sql.all_jobs")
            cursor.execute("set lock_timeout = '100ms'")
            try:
                call_command(Migrate(), verbosity=0)
            except CommandError as error:
                assert "could not lock" in str(error), error
            cursor.execute("reset lock_timeout")
        assert release() == "0001"

        call_command(Migrate(), verbosity=0)
        try:
            call_command(Migrate(), "pgq_sql", "zero", verbosity=0)
        except CommandError as error:
            assert "would delete live or dead jobs" in str(error), error
        call_command("migrate", check_unapplied=True, verbosity=0)
        call_command(Migrate(), "pgq_sql", "0001", verbosity=0)
        with connection.cursor() as cursor:
            cursor.execute("select count(*) from pgq_sql.jobs")
            assert cursor.fetchone() == (1,)

        _install.migrate(_settings.conninfo(), to="base", downgrade=True, force=True)
        call_command("migrate", "pgq_sql", "zero", verbosity=0)
    """)
    steps = len(RELEASES) - 1
    assert done.stdout.split() == [NEWEST] * (steps + 1) + ["0001"] * steps
    assert catalog.read(conn) == {}


def test_another_app_can_use_the_schema_until_its_migration_is_reversed(project, conn):
    project.write("shop/migrations/__init__.py", "")
    project.write(
        "shop/migrations/0001_initial.py",
        """
        from django.db import migrations

        class Migration(migrations.Migration):
            dependencies = [("pgq_sql", "0001_initial")]
            operations = [migrations.RunSQL([], "select pgq_sql.schema_version()")]
        """,
    )
    project.script(f"""{START}
        call_command("migrate")
        call_command("migrate", "pgq_sql", "zero")
        assert release() == "base"
        call_command("migrate", "shop")
        assert release() == "0001"
    """)
    assert _install.installed(conn) == "0001"


def test_a_history_that_pins_an_old_release_runs_on_an_empty_database(new_project, connect, conn):
    new_project.write("shop/migrations/__init__.py", "")
    new_project.write(
        "shop/migrations/0001_initial.py",
        """
        from django.db import migrations

        class Migration(migrations.Migration):
            dependencies = [("pgq_sql", "0005_package_0_5")]
            operations = [
                migrations.RunSQL("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q', '7')")
            ]
        """,
    )
    new_project.write(
        "shop/migrations/0002_later.py",
        f"""
        from django.db import migrations

        class Migration(migrations.Migration):
            dependencies = [
                ("shop", "0001_initial"), ("pgq_sql", "{NEWEST}_package_0_{int(NEWEST)}")
            ]
        """,
    )
    new_project.script(f"""{START}
        call_command("migrate", "shop", "0001")
        assert release() == "0005"
        call_command("migrate")
    """)
    migrated = connect(new_project.dsn)
    assert catalog.read(migrated) == catalog.read(conn)
    assert migrated.execute("select payload from pgq_sql.claim('q', 'w')").fetchall() == [(7,)]


@pytest.mark.lab
def test_the_output_of_sqlmigrate_runs_in_psql(new_project, connect, conn):
    new_project.script(f"""{START}
        for name in {RELEASES!r}:
            for backwards in (False, True):
                with open(f"{{name}}{{backwards}}.sql", "w", encoding="utf-8") as file:
                    call_command("sqlmigrate", "pgq_sql", name, backwards=backwards, stdout=file)
    """)

    def run(releases, backwards, **options):
        files = [f"--file={new_project.folder}/{name}{backwards}.sql" for name in releases]
        return psql(new_project.dsn, *files, **options)

    run(RELEASES[:1], False)
    migrated = connect(new_project.dsn)
    migrated.execute("select pgq_sql.create_queue('q'); select pgq_sql.enqueue('q', '{}')")
    assert "would delete live or dead jobs" in run(RELEASES[:1], True, fails=True).err
    migrated.execute("select pgq_sql.drop_queue('q', force => true)")
    run(RELEASES[1:], False)
    assert catalog.read(migrated) == catalog.read(conn)
    run(RELEASES[::-1], True)
    assert catalog.leftovers(migrated) == {}


def test_only_the_selected_database_is_migrated_and_only_if_routers_allow(new_project):
    new_project.write(
        "settings.py",
        f"""
        DATABASES = {{
            "default": {{"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
            "jobs": {database_settings(new_project.dsn)!r},
        }}
        PGQ = {{"DATABASE": "jobs", "QUEUES": {{"q": {{}}}}}}
        """,
    )
    new_project.script(f"""{START}
        class Router:
            def allow_migrate(self, db, app_label, **hints):
                return app_label != "pgq_sql"

        call_command("migrate")
        with override_settings(DATABASE_ROUTERS=[Router()]):
            call_command("migrate", database="jobs")
        assert release() == "base"
        call_command("migrate", "pgq_sql", "zero", database="jobs", fake=True)
        # As in a test run without migrations.
        with override_settings(MIGRATION_MODULES={{"pgq_sql": None}}):
            call_command("migrate", database="jobs", run_syncdb=True)
        client.enqueue("q", {{}})
    """)
