"""The settings declare a rate for groups, and a Django task pauses its group."""

SETTINGS = """
from datetime import timedelta

RATE = {"group_rate_limit": 5, "group_rate_interval": timedelta(minutes=1)}
PGQ = {"QUEUES": {"default": {**RATE, "group_order": "round_robin", "max_backlog": 9}}}
API = "django.tasks" if django.VERSION >= (6,) else "django_tasks"
TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}
"""

TASKS = """
from datetime import timedelta
from importlib import import_module

from django.conf import settings

from pgq_sql import PauseGroup


@import_module(settings.API).task
def throttled():
    raise PauseGroup(timedelta(hours=1))
"""


def test_task_pauses_its_group(project, conn):
    project.write("settings.py", SETTINGS)
    project.write("shop/tasks.py", TASKS)
    done = project.script("""
        from django.core.management import call_command
        from pgq_sql.django import client, tasks
        from shop.tasks import throttled

        call_command("check")
        call_command("migrate", verbosity=0)
        job = client.get_job(int(throttled.enqueue().id))
        client.cancel(job.job_id)
        job_id = client.enqueue("default", job.payload, headers=job.headers, group_key="a").job_id
        report = tasks.worker().run(until_idle=True)
        print(report.released, throttled.get_result(str(job_id)).status)
    """)
    assert done.stdout.splitlines()[-1] == "1 READY"
    paused = conn.execute("select group_key from pgq_sql.group_settings where paused")
    assert paused.fetchall() == [("a",)]
    options = dict(conn.execute("select name, value from pgq_sql.queue_options").fetchall())
    assert (options["group_order"], options["max_backlog"]) == ("round_robin", 9)
