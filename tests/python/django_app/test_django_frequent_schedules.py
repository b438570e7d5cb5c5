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
POLLS = """
@app.task(time_limit=300)
def poll_inbox():
    raise OSError("outage")

tasks.schedule(poll_inbox.prepare(), cron="* * * * *", overlap="skip")
tasks.schedule(prepare(add, 1, 2), name="add_each_minute", cron="* * * * *", overlap="skip")
"""


def test_failed_tick_gets_no_long_retries(project, client):
    django = code("docs/howto/django-tasks.md#Schedules and other features", "python")
    celery = code("docs/howto/celery.md#Replace beat", "python")
    project.write("settings.py", SETTINGS)
    project.write("shop/tasks.py", IMPORTS + TASKS + django + celery + POLLS)
    create_queues("docs/howto/celery.md", project.dsn)
    project.manage("pgq", "worker", "--until-idle")  # declares the schedules

    ticks = [client.run_schedule(name) for name in ("add_each_minute", "shop.tasks.poll_inbox")]
    project.manage("pgq", "worker", "--until-idle")

    jobs = [client.get_job(tick.job_id) for tick in ticks]
    assert [job.max_attempts for job in jobs] == [5, 5]
    assert all("outage" in job.last_error for job in jobs)
