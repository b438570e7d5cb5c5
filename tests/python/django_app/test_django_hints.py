"""The errors of tasks say what to do in a Django project."""

TASKS = """
from pgq_sql.django import tasks

@tasks.task()
def typed(user_id: int = 0, subject: str = "") -> None: ...

@tasks.task()
def untyped(value): ...
"""


def test_an_enqueue_says_how_to_correct_a_mistake(project):
    project.write(
        "settings.py",
        """
        INSTALLED_APPS += ["django.contrib.contenttypes"]
        PGQ = {"SCHEMA": "jobs"}
        """,
    )
    project.write("shop/tasks.py", TASKS)
    project.script("""
        import asyncio
        import pytest
        from django.contrib.contenttypes.models import ContentType
        from django.core.management import call_command
        from django.utils.functional import SimpleLazyObject
        from django.utils.translation import gettext_lazy
        from pgq_sql import InvalidArgument, QueueNotFound, VersionMismatch
        from shop.tasks import tasks, typed, untyped

        def hint(kind, call, *args, **kwargs):
            return pytest.raises(kind, call, *args, **kwargs).value.hint

        assert hint(VersionMismatch, typed.enqueue) == "Run manage.py migrate."
        call_command("migrate", verbosity=0)
        mistyped = typed.using(queue="mial")
        assert "run manage.py migrate" in hint(QueueNotFound, mistyped.enqueue)
        assert "manage.py" in hint(QueueNotFound, mistyped.enqueue_many, [mistyped.prepare()])
        assert "manage.py" in hint(QueueNotFound, asyncio.run, mistyped.async_enqueue())

        row, lazy = ContentType(pk=1), gettext_lazy("Receipt")
        for value, expected in [
            (row, "model instance"),
            ([row], "model instance"),
            ({"subject": lazy}, "str()"),
            ([{"subject": lazy}], "str()"),
            (lazy, "str()"),
            (SimpleLazyObject(lambda: row), "request.user"),
            (ContentType.objects.all(), "QuerySet"),
        ]:
            assert expected in hint(InvalidArgument, typed.enqueue, value), expected
            assert expected in hint(InvalidArgument, untyped.prepare, value), expected
        assert hint(InvalidArgument, typed.enqueue, "1", lazy) is None

        with pytest.raises(TypeError, match=r"write task.prepare.*for a Django task"):
            tasks.schedule(typed, cron="@daily")
    """)


def test_a_worker_finds_the_tasks_of_views_without_the_checks_and_explains_others(project):
    project.write("settings.py", 'ROOT_URLCONF = "urls"')
    project.write("urls.py", "import shop.views\nurlpatterns = []")
    project.write("shop/views.py", TASKS)
    project.script("""
        import pytest
        from pgq_sql import InvalidArgument
        from shop.views import tasks, typed

        tasks.create_queues()
        typed.enqueue()
        tasks.task("elsewhere")(lambda: None).enqueue()
        with pytest.raises(InvalidArgument, match="the first is in module shop.views"):
            tasks.task("typed")(lambda: None)
    """)
    done = project.manage("pgq", "worker", "--until-idle", "--skip-checks")
    assert "acked 1," in done.stdout + done.stderr
    assert "check that it imports the task's module" in done.stderr
