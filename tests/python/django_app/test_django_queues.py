"""`migrate` and the workers create the queues that the project declares."""

from datetime import timedelta

TASKS = """
    from pgq_sql.django import tasks

    tasks.queue("mail", max_attempts=2, max_running=4)

    @tasks.task(queue="reports")
    def report() -> None: ...
"""


def test_migrate_creates_queues_and_applies_the_keys_that_are_named(project, conn):
    project.write("shop/tasks.py", TASKS)
    backend = {"BACKEND": "pgq_sql.django.backend.PgqBackend", "QUEUES": ["slow"]}
    project.write("settings.py", f'TASKS = {{"default": {backend!r}}}\n')
    # A flush sends post_migrate only if the project has a table.
    project.write("settings.py", 'INSTALLED_APPS += ["django.contrib.contenttypes"]')
    done = project.script("""
        from datetime import timedelta
        from django.core.management import CommandError, call_command
        from django.test import override_settings
        from pgq_sql.django import client, tasks

        def migrate(**queues):
            with override_settings(PGQ={"QUEUES": queues}):
                call_command("migrate")

        migrate(
            mail={"max_attempts": 3, "dead_letter_queue": "spent", "rate_limit": 9},
            old={"max_run_time": timedelta(minutes=1)},
        )
        print("attempts", client.get_job(client.enqueue("mail", {}).job_id).max_attempts)
        client.alter_queue("mail", max_attempts=8, group_limit=6)
        changed = {"mail": {"max_attempts": 7, "rate_limit": None}, "old": {"max_run_time": None}}
        migrate(**changed)
        migrate(**changed)
        try:
            migrate(a={}, mail={"max_attempts": 0})
        except CommandError as error:
            print(error)

        client.drop_queue("reports")
        call_command("flush", interactive=False)
        tasks.worker(["extra"], create_queues=True).run(until_idle=True)
    """)
    lines = done.stdout.splitlines()
    assert lines.index("Created queue spent") < lines.index("Created queue mail")
    assert lines.count("Created queue reports") == 2
    assert "attempts 3" in lines
    assert lines.count("Changed the settings of queue old") == 1
    assert any(line.startswith("queue mail: max_attempts") for line in lines)
    columns = "max_attempts, max_running, rate_limit, group_limit, dead_letter_queue"
    rows = conn.execute(f"select queue, {columns} from pgq_sql.queues")
    found = {row[0]: row[1:] for row in rows}
    # The flush applied the settings of tasks.queue, because PGQ no longer overrode them.
    assert found.pop("mail") == (2, 4, None, 6, "spent")
    others = ["extra", "old", "reports", "slow", "spent"]
    assert found == dict.fromkeys(others, (25, None, None, 1, None))


def test_a_role_without_privileges_can_migrate_an_installed_schema(project, conn, as_role):
    producer = as_role("producer").info
    conn.execute(f'grant create on schema public to "{producer.user}"')
    login = {"USER": producer.user, "PASSWORD": producer.password}
    project.write("settings.py", f'DATABASES["default"] |= {login!r}')
    project.write("shop/tasks.py", TASKS)
    assert "the role needs admin" in project.manage("migrate").stderr


def test_retry_for_replaces_the_default_retry_settings(project, conn):
    queues = '{"mail": {"retry_for": datetime.timedelta(days=1)}}'
    project.write("settings.py", f'import datetime\nPGQ = {{"QUEUES": {queues}}}\n')
    done = project.script("""
        from django.core.management import call_command

        call_command("migrate")
        call_command("migrate")
    """)
    assert "Changed" not in done.stdout
    query = "select max_attempts, retry_delay from pgq_sql.queues where queue = 'mail'"
    assert conn.execute(query).fetchone() == (42, timedelta(seconds=1))


def test_the_checks_take_as_many_queries_for_any_number_of_queues(project):
    project.write("shop/tasks.py", TASKS)
    done = project.script("""
        from django.core import checks
        from django.core.management import call_command
        from django.db import connection
        from django.test.utils import CaptureQueriesContext
        from pgq_sql.django import tasks

        for names in "a", "bcdef":
            for name in names:
                tasks.queue(name)
            call_command("migrate", verbosity=0)
            with CaptureQueriesContext(connection) as queries:
                checks.run_checks(databases=["default"])
            print(len(queries))
    """)
    few, many = map(int, done.stdout.split())
    assert few == many > 0


def test_migrate_applies_named_limits_which_a_worker_requires(project):
    project.write("shop/tasks.py", TASKS)
    done = project.script("""
        from datetime import timedelta
        from django.core.management import call_command
        from django.test import override_settings
        from pgq_sql import InvalidState
        from pgq_sql.django import _checks, client, tasks

        hour = timedelta(hours=1)
        tasks.limit("api", 5, hour)
        call_command("migrate")
        limits = {"api": {"amount": 7, "per": hour}, "new": {"amount": 1, "per": hour}}
        queues = {"reports": {"limits": ["api", "new"]}}
        with override_settings(PGQ={"LIMITS": limits, "QUEUES": queues}):
            assert not list(_checks.setting_faults())
            try:
                tasks.worker().run(until_idle=True)
            except InvalidState as error:
                print(error.hint)
            print([(one.amount, one.queues) for one in client.limits()])
            call_command("migrate")
            tasks.worker().run(until_idle=True)
            print([(one.amount, one.queues) for one in client.limits()])
        for bad in (
            {"LIMITS": {"api": 5}},
            {"LIMITS": {"api": {"amount": 5, "per": 60}}},
            {"QUEUES": {"mail": {"limits": "api"}}},
        ):
            with override_settings(PGQ=bad):
                (fault,) = _checks.setting_faults()
    """)
    assert {
        "Created limit api",
        "As a role with the admin capability, run: manage.py migrate",
        "[(5, []), (1, [])]",
        "Changed the settings of limit api",
        "[(7, ['reports']), (1, ['reports'])]",
    } <= set(done.stdout.splitlines())
