"""The errors of tasks say what to do in a Django project."""

TASKS = """
from pgq_sql.django import tasks

@tasks.task()
def typed(user_id: int = 0, subject: str = "") -> None: ...
"""


def test_an_enqueue_says_how_to_correct_a_mistake(project):
    project.write("shop/tasks.py", TASKS)
    project.script("""
        import asyncio
        import pytest
        from pgq_sql import QueueNotFound
        from shop.tasks import tasks, typed

        def hint(kind, call, *args, **kwargs):
            return pytest.raises(kind, call, *args, **kwargs).value.hint

        mistyped = typed.using(queue="mial")
        assert "run `manage.py migrate`" in hint(QueueNotFound, mistyped.enqueue)
        assert "manage.py" in hint(QueueNotFound, mistyped.enqueue_many, [mistyped.prepare()])
        assert "manage.py" in hint(QueueNotFound, asyncio.run, mistyped.async_enqueue())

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
