"""The app leaves other kinds of database alone, and closes the connections that it opens."""

import pytest

TASKS = """
from pgq_sql.django import tasks

@tasks.task()
def greet() -> None: ...
"""

POOL = 'DATABASES["default"]["OPTIONS"] = {"pool": True}\n'
POOL_LOGINS = {
    "connection_class": """
        import psycopg

        ROLE, DATABASES["default"]["USER"] = DATABASES["default"]["USER"], "placeholder"

        class WithLogin(psycopg.Connection):
            @classmethod
            def connect(cls, conninfo="", **options):
                return super().connect(conninfo, **{**options, "user": ROLE})

        DATABASES["default"]["OPTIONS"] = {"pool": {"connection_class": WithLogin}}
    """,
    "conninfo": """
        import os

        os.environ["PGUSER"] = "placeholder"
        ROLE = DATABASES["default"].pop("USER")
        DATABASES["default"]["OPTIONS"] = {"pool": {"conninfo": f"user={ROLE}"}}
    """,
}
POOL_CLASS = """
import psycopg
DATABASES["default"]["OPTIONS"] = {"pool": {"connection_class": psycopg.Connection}}
"""
SQLITE = 'SQLITE = {"ENGINE": "django.db.backends.sqlite3", "NAME": "lite.db"}\n'
ONLY_SQLITE = 'DATABASES = {"default": SQLITE}'
LAYOUTS = {
    "alone": (ONLY_SQLITE, "default"),
    "default": (
        'DATABASES = {"default": SQLITE, "jobs": DATABASES["default"]}; PGQ = {"DATABASE": "jobs"}',
        "default",
    ),
    "second": ('DATABASES["lite"] = SQLITE', "lite"),
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_sqlite_gets_no_statement_and_stays_open(project, layout):
    databases, alias = LAYOUTS[layout]
    project.write("settings.py", SQLITE + databases)
    project.write("shop/tasks.py", TASKS)
    project.script(f"""
        import os
        from django.core.management import call_command
        from django.core.management.commands import flush
        from django.core.signals import request_started
        from django.db import close_old_connections, connections

        lite = connections[{alias!r}]
        for alias in connections:
            call_command("migrate", database=alias)
        assert lite.introspection.table_names() == ["django_migrations"]
        opened, statements = lite.connection, []
        opened.set_trace_callback(statements.append)

        call_command("check", databases=list(connections))
        if len(connections.all()) > 1:
            call_command("pgq", "migrate")
            call_command("pgq", "worker", "--until-idle")
        assert (lite.connection, statements) == (opened, [])

        call_command(flush.Command(), database=lite.alias, interactive=False)
        of_django = statements.copy()
        statements.clear()
        call_command("flush", database=lite.alias, interactive=False)
        assert statements == of_django, statements

        statements.clear()
        request_started.disconnect(close_old_connections)  # as Django's test client does
        if (child := os.fork()) == 0:
            errors = [error for _, error in request_started.send_robust(None) if error]
            os._exit(bool(errors or statements or lite.connection is not opened))
        assert os.waitpid(child, 0)[1] == 0
    """)


def test_the_bare_decorator_works_and_transactional_names_atomic_ack(project):
    project.script("""
        import pytest
        from pgq_sql.django import tasks

        @tasks.task
        def double(n: int) -> int:
            return 2 * n

        assert double.prepare(1).payload == {"n": 1}
        with pytest.raises(TypeError, match="ORM's writes; use .*atomic_ack"):
            tasks.task(transactional=True)
    """)


def test_atomic_ack_rejects_sqlite_in_a_job(project):
    project.write("settings.py", SQLITE + ONLY_SQLITE)
    done = project.script(f"""
        from pgq_sql import Client, Worker
        from pgq_sql.django import atomic_ack

        with Client({project.dsn!r}) as client:
            client.create_queue("q", max_attempts=1)
            client.enqueue("q", {{}})
            Worker(client, {{"q": atomic_ack(lambda job: None)}}).run(until_idle=True)
    """)
    assert "pgq_sql needs PostgreSQL, but the database 'default' is SQLite" in done.stderr


@pytest.mark.parametrize("pool", ["", POOL, POOL_CLASS], ids=["plain", "pool", "class"])
def test_checks_and_commands_leave_nothing_open(project, pool):
    # This app queries through `connections` whenever Django has connected.
    project.write("settings.py", f'{pool}INSTALLED_APPS += ["django.contrib.postgres"]')
    project.write("shop/tasks.py", TASKS)
    project.script("""
        from django.core.management import call_command
        from django.db import connection

        pool = connection.pool
        for command in [
            ("check", "--database=default"),
            ("pgq", "migrate"),
            ("pgq", "stats"),
            ("pgq", "worker", "--until-idle"),
        ]:
            call_command(*command)
            assert connection.connection is None, command
            assert connection.pool is pool, command
            assert pool is None or pool.closed, command

        # The project can still open the pool, and the check keeps a connection that it finds.
        connection.ensure_connection()
        opened = connection.connection
        call_command("check", "--database=default")
        assert connection.connection is opened and not opened.closed
        assert pool is None or not pool.closed
    """)


@pytest.mark.parametrize("option", POOL_LOGINS)
def test_only_the_pool_can_log_in(project, option):
    project.write("settings.py", POOL_LOGINS[option])
    project.write("shop/tasks.py", TASKS)
    project.script("""
        import unittest
        from django.core import checks
        from django.core.management import CommandError, call_command
        from django.db import connection, connections

        def found():
            return {one.id for one in checks.run_checks(databases=["default"])}

        assert found() & {"pgq_sql.W001", "pgq_sql.W002"}
        assert connection.connection is None and connection.pool.closed
        assert connection.settings_dict is connections.settings["default"]
        for command in ["stats"], ["migrate"], ["worker", "--until-idle"]:
            with unittest.TestCase().assertRaisesRegex(CommandError, "only the pool.*placeholder"):
                call_command("pgq", *command)
        call_command("migrate", verbosity=0)
        connection.close()
        assert not found() & {"pgq_sql.W001", "pgq_sql.W002"}
    """)


def test_a_command_does_not_blame_the_pool_for_a_missing_database(project):
    project.write("settings.py", f'{POOL_CLASS}DATABASES["default"]["NAME"] += "_missing"')
    project.script("""
        import unittest
        from django.core.management import CommandError, call_command

        with unittest.TestCase().assertRaisesRegex(CommandError, "Check the setting DATABASES"):
            call_command("pgq", "stats")
    """)


@pytest.mark.parametrize("pool", [POOL, POOL_CLASS], ids=["pool", "class"])
def test_a_check_that_fails_leaves_the_settings_unchanged(project, pool):
    project.write("settings.py", f'{pool}DATABASES["default"]["NAME"] += "_missing"')
    project.script("""
        import unittest
        from django.core import checks
        from django.db import OperationalError, connection, connections

        with unittest.TestCase().assertRaisesRegex(OperationalError, "_missing"):
            checks.run_checks(databases=["default"])
        assert connection.settings_dict is connections.settings["default"]
        assert connection.pool.closed
    """)
