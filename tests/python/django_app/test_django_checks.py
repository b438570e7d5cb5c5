"""The system checks name the cause of a wrong configuration."""

import ast
import json
import re
from collections import Counter
from pathlib import Path

import pgq_sql

FAILING = {
    "E001": 2,
    "E002": 1,
    "E003": 1,
    "E004": 1,
    "E005": 1,
    "W001": 2,
    "W002": 1,
    "W003": 1,
    "W004": 1,
    "W010": 1,
}
"""How many places report each id above the level Info. None applies to a project that worked."""

WRONG = [
    ([], "E001", "PGQ must be a dict"),
    ({"QUEUE": {}}, "E001", "PGQ has no key 'QUEUE'"),
    ({"DATABASE": "jobs"}, "E001", "'jobs', which is not a key of DATABASES"),
    ({"SCHEMA": ""}, "E001", 'PGQ["SCHEMA"] must be a name'),
    ({"APPLICATION": ""}, "E001", 'PGQ["APPLICATION"] must be a name'),
    ({"APPLICATION": ["shop"]}, "E001", 'PGQ["APPLICATION"] must be a name'),
    ({"APPLICATION": "é" * 101}, "E001", "1 to 200 bytes"),
    ({"APPLICATION": "django"}, "E001", "counts as no name"),
    ({"TASK_MODULES": "shop.tasks"}, "E001", "must be a list of module names"),
    ({"LIFESPAN": "shop.missing"}, "E001", 'PGQ["LIFESPAN"]: '),
    ({"HEADERS": "shop.missing"}, "E001", 'PGQ["HEADERS"]: '),
    ({"HEADERS": {"tenant": 1}}, "E001", "is not the dotted path of a function"),
    ({"HEADERS": "json.dumps"}, "E001", "requires no arguments"),
    ({"MIDDLEWARE": "shop.around"}, "E001", "must be a list of dotted paths"),
    ({"MIDDLEWARE": ["shop.missing"]}, "E001", 'PGQ["MIDDLEWARE"]: '),
    ({"MIDDLEWARE": ["os.sep"]}, "E001", "is not the dotted path of a function"),
    ({"QUEUES": ["mail"]}, "E001", "must map names to settings"),
    ({"QUEUES": {"q": {"attempts": 1}}}, "E001", "has no key 'attempts'"),
    ({"QUEUES": {"q": {"retry_delay": 5}}}, "E001", "retry_delay must be"),
    ({"QUEUES": {"q": {"max_run_time": 5}}}, "E001", "max_run_time must be"),
    ({"QUEUES": {"q": {"group_order": 5}}}, "E001", "group_order must be"),
    ({"QUEUES": {"q": {"options": 5}}}, "E001", "options must be"),
    ({"QUEUES": {"q": {"dead_letter_queue": ["d"]}}}, "E001", "dead_letter_queue must be"),
    ({"QUEUES": {"q": {"dead_letter_queue": "q"}}}, "E001", "form a cycle"),
    ({"DASHBOARD": True}, "E001", "must be a dict"),
    ({"DASHBOARD": {"READONLY": True}}, "E001", "has no key 'READONLY'"),
    ({"DASHBOARD": {"READ_ONLY": "no"}}, "E001", "must be True or False"),
    ({"DASHBOARD": {"AUTH": 1}}, "E001", "must be the dotted path"),
    ({"DATABASE": "lite"}, "E002", "needs PostgreSQL, but the database 'lite' is SQLite"),
]


def test_wrong_settings_are_errors_that_need_no_connection(project):
    project.write("settings.py", 'DATABASES["lite"] = {"ENGINE": "django.db.backends.sqlite3"}')
    done = project.script(f"""
        import json
        from django.core import checks
        from django.db import connection
        from django.test import override_settings

        def shown():
            return [one for one in checks.run_checks() if not one.is_silenced()]

        assert shown() == []
        for setting in {[setting for setting, _, _ in WRONG]!r}:
            with override_settings(PGQ=setting):
                (error,) = shown()
                assert error.is_serious()
                print(json.dumps([error.id, error.msg]))
        assert connection.connection is None
    """)
    for line, (_, number, cause) in zip(done.stdout.splitlines(), WRONG, strict=True):
        found, message = json.loads(line)
        assert found == f"pgq_sql.{number}"
        assert cause in message


def test_a_task_whose_backend_does_not_know_its_queue_is_an_error(project):
    project.write(
        "settings.py", 'TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}'
    )
    project.write(
        "shop/tasks.py",
        """
        import django
        from pgq_sql.django import tasks

        if django.VERSION < (6,):
            from django_tasks import task
        else:
            from django.tasks import task

        @tasks.task()
        def first() -> None: ...

        tasks.queue("default")
        tasks.schedule(first.prepare(), cron="@daily")

        @task(queue_name="mial")
        def send(): ...
        """,
    )
    printed = project.script("""
        import pytest
        from django.core.management import CommandError, call_command

        print(pytest.raises(CommandError, call_command, "check", databases=["default"]).value)
        # The check of the URLs may come next, and imports the views' tasks again.
        with pytest.raises(Exception, match="Queue 'mial'"):
            import shop.tasks
    """).stdout
    assert "(pgq_sql.E003) a task is not valid: Queue 'mial'" in printed


def test_a_task_that_takes_a_model_instance_is_an_error(project):
    project.write(
        "shop/tasks.py",
        """
        from django.db.models import Model
        from pgq_sql.django import tasks

        @tasks.task()
        def send(order: Model) -> None: ...
        """,
    )
    printed = project.manage("pgq", "worker", "--until-idle", status=1).stderr
    assert "(pgq_sql.E004) task send: argument order: pydantic cannot convert" in printed
    assert "primary key" in printed


def test_what_migrate_corrects_is_a_warning_that_migrate_does_not_show(project):
    project.write("settings.py", 'PGQ = {"SCHEMA": "jobs", "QUEUES": {"mail": {}}}')
    done = project.script("""
        from django.core import checks
        from django.core.management import call_command, execute_from_command_line
        from pgq_sql.django import client
        import sys

        def show():
            found = [m for m in checks.run_checks(databases=["default"]) if not m.is_silenced()]
            assert not any(one.is_serious() for one in found)
            print("|", *found, sep="")

        show()
        sys.argv[1:] = ["migrate", "pgq_sql", "0001"]
        execute_from_command_line()
        del sys.argv[1:]
        show()
        call_command("migrate", fake=True)
        show()
        call_command("migrate", skip_checks=False, stderr=sys.stdout)
        show()
        client.drop_queue("mail")
        show()
    """)
    assert done.stderr == ""
    missing, old, faked, clean, unknown = done.stdout.split("|")[1:]
    assert "(pgq_sql.W001) schema \"jobs\" of database 'default' is missing" in missing
    assert "is at release 0001" in old
    assert "not applied. Run manage.py migrate." in old
    assert "is at release 0001" in faked
    assert clean == "\n"
    assert "(pgq_sql.W002) queue mail is declared, but unknown" in unknown


def test_a_new_check_cannot_fail_a_deployment():
    """Use `checks.Info`, unless the check applies only to projects that failed on every release."""
    found = Counter()
    for file in Path(pgq_sql.__file__).with_name("django").rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_text())):
            if not isinstance(node, ast.Call) or (name := ast.unparse(node.func)) == "checks.Info":
                continue
            given = {one.arg: ast.unparse(one.value) for one in node.keywords}
            number = re.search(r"pgq_sql\.(\w+)", given.get("id", ""))
            if number or re.fullmatch(r"checks\.[A-Z]\w+", name):
                found[number[1] if number else ast.unparse(node)] += 1
    assert found == FAILING
