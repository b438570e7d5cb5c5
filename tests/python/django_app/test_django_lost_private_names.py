"""A project enqueues and runs its tasks if Django or asgiref removes a private name."""

from pathlib import Path

RENAMER = Path(__file__).parents[2] / "support/apps/renamed_names.py"

NAMES = """
    _from_testcase atomic_blocks _out _live_receivers _return_value _connections _alias
    execute_sql_flush run_on_commit needs_rollback
"""

TASKS = """
from django_tasks import task
from pgq_sql.django import atomic_ack, tasks

@tasks.task()
def notify():
    pass

@task
@atomic_ack
def double(n):
    return 2 * n
"""

PROGRAM = """
import sys, types, django
sys.path.insert(0, "")
django.setup()
from django.core.management import call_command
from django.db import transaction
from django.dispatch import Signal
from pgq_sql.django import client
from shop.tasks import double, notify

call_command("migrate")
# The package has signals of its own only on Django 6.
other, received = Signal(), []
other.connect(lambda **_: received.append(1), weak=False)
double.get_backend()
sys.modules["django_tasks.signals"] = types.SimpleNamespace(task_enqueued=other)
with transaction.atomic():
    result = double.enqueue(2)
    notify.using(autocommit=True).enqueue()
call_command("pgq", "worker", "--until-idle", skip_checks=True)
result.refresh()
assert (result.status, result.return_value, received) == ("SUCCESSFUL", None, [1])
assert client.get_job(int(result.id)).result == 4
"""


def test_tasks_run(project):
    project.write(
        "settings.py", 'TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}'
    )
    project.write("shop/tasks.py", TASKS)
    names = ["asgiref:threadlocal", *(f"django:{name}" for name in NAMES.split())]
    env = {"DJANGO_SETTINGS_MODULE": "settings"}
    assert "Traceback" not in project.python("-P", RENAMER, PROGRAM, *names, env=env).stderr
