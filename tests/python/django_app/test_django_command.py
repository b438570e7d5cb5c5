"""`manage.py pgq` runs a command on the database of the settings."""

import json

from support.integrations.django_project import Project

STRAY = {"PGQ_DSN": "not a connection string"}


def test_the_command_line_takes_djangos_options_anywhere(project):
    project.write("other/second.py", 'from settings import *\nPGQ = {"SCHEMA": "second"}')
    arguments = "migrate", "--settings=second", "--json", "--pythonpath", "other", "--check"
    done = project.manage("pgq", *arguments, status=1, env=STRAY)
    assert json.loads(done.stdout)["schema"] == "second"
    assert done.stderr.startswith("pgq: ")


def test_call_command(tmp_path, empty_database):
    project = Project(tmp_path, empty_database)
    project.write("settings.py", 'PGQ = {"SCHEMA": "jobs"}')
    project.script("""
        import io, json, os
        import pytest
        from django.core.management import CommandError, call_command
        from django.core.management.base import OutputWrapper
        from django.db import connection
        from django.db.migrations.executor import MigrationExecutor

        os.environ["PGQ_DSN"] = "not a connection string"

        def pgq(*arguments):
            call_command("pgq", *arguments, stdout=OutputWrapper(out := io.StringIO()))
            return out.getvalue()

        def failure(status, *arguments):
            with pytest.raises(CommandError) as caught:
                call_command("pgq", *arguments, stderr=(err := io.StringIO()))
            assert caught.value.returncode == status, caught.value
            assert str(caught.value) in err.getvalue()
            return str(caught.value)

        assert failure(1, "stats").endswith("Run: manage.py migrate")
        assert "no task is registered" in failure(1, "worker")
        assert pgq("migrate").startswith('schema "jobs" went from base')
        executor = MigrationExecutor(connection)
        assert not executor.migration_plan(executor.loader.graph.leaf_nodes("pgq_sql"))
        assert "manage.py migrate pgq_sql" in failure(2, "migrate", "--to=base", "--downgrade")

        call_command("pgq", "schedules", "list", stderr=(note := io.StringIO()))
        assert "create one with: manage.py pgq schedules add" in note.getvalue()
        assert ": manage.py pgq alter NAME" in failure(1, "job", "1")

        pgq("create", "mail")
        assert pgq("enqueue", "mail", '"é"').count("\\n") == 1
        assert [one["payload"] for one in json.loads(pgq("jobs", "mail", "--json"))] == ["é"]
        assert "é" in pgq("export")
        assert "manage.py migrate" in failure(1, "enqueue", "unknown", "1")
        assert "See manage.py pgq stats --help" in failure(2, "stats", "--dsn=dbname=other")
        assert "--schema cannot be used" in failure(2, "schedules", "list", "--schema=other")
        assert "only one value" in failure(2, "cancel", "--task=a", "--task=b", "--yes")
        text = pgq("stats", "--help")
        assert "manage.py pgq stats" in text and "--dsn" not in text
        text = pgq("enqueue", "--help")
        assert "Retry delays" in text and "Connection" not in text

        connection.settings_dict |= {"NAME": "missing", "PASSWORD": "hunter2"}
        message = failure(3, "stats")
        assert "DATABASES" in message and "hunter2" not in message
    """)
