"""The frequent schedules that the guides to django.tasks and Celery print."""

from support.integrations.task_versions import IMPORTS, SETTINGS
from support.pages import code, create_queues

TASKS = """
from pgq_sql.celery import App

app = App(tasks)

@app.task
def send_receipt(order_id): ...

@task
def add(a, b):
    raise OSError("outage")
"""


def test_failed_tick_gets_no_long_retries(project, client):
    django = code("docs/howto/django-tasks.md#Schedules and other features", "python")
    celery = code("docs/howto/celery.md#Replace beat", "python")
    failing = celery.replace('print("polling")', 'raise OSError("outage")')
    project.write("settings.py", SETTINGS)
    project.write("shop/tasks.py", IMPORTS + TASKS + django + failing)
    create_queues("docs/howto/celery.md", project.dsn)
    project.manage("pgq", "worker", "--until-idle")  # declares the schedules

    ticks = [client.run_schedule(name) for name in ("add_each_minute", "shop.tasks.poll_inbox")]
    project.manage("pgq", "worker", "--until-idle")

    jobs = [client.get_job(tick.job_id) for tick in ticks]
    assert [job.max_attempts for job in jobs] == [5, 5]
    assert all("outage" in job.last_error for job in jobs)
