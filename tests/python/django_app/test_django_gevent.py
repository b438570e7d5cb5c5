"""Under gevent, the dashboard neither fails nor blocks the site's other requests."""

from support.client.forks import needs_fork

SETTINGS = """
INSTALLED_APPS = ["pgq_sql.django"]
ALLOWED_HOSTS = ["testserver"]
ROOT_URLCONF = "pgq_sql.django.urls"
PGQ = {"DASHBOARD": {"AUTH": "__main__.allow"}}
"""

PROGRAM = """
from gevent import monkey
monkey.patch_all()

import django
django.setup()

import asyncio

import gevent
from django.db import connection, transaction
from django.test import RequestFactory
from django.urls import resolve

events = set()

async def allow(request):
    events.add("checking")
    while "queried" not in events:
        await asyncio.sleep(0.01)
    return True

def status_of(request):
    view, _, keywords = resolve(request.path)
    return view(request, **keywords).status_code

def get(path):
    return status_of(RequestFactory().get(path))

def execute(statement):
    with connection.cursor() as cursor:
        cursor.execute(statement)
        return cursor.rowcount

def wait_until(predicate):
    while not predicate():
        assert not page.ready(), page.get()
        gevent.sleep(0.01)

BLOCKED = "select from pg_locks where pg_backend_pid() = any (pg_blocking_pids(pid))"
with transaction.atomic():
    page = gevent.spawn(get, "/")
    wait_until(lambda: "checking" in events)
    execute("lock pgq_sql.queue")
    events.add("queried")
    wait_until(lambda: execute(BLOCKED))
assert page.get() == 200
assert get("/static/icon.svg") == 200

token = "a" * 64
form = RequestFactory(headers={"cookie": f"pgq_csrf={token}"}).post(
    "/queue/pause?name=q", f"csrf_token={token}", "application/x-www-form-urlencoded"
)
assert status_of(form) == 303
"""


def test_the_site_runs_queries_while_a_page_waits(project, client):
    project.write("settings.py", SETTINGS)

    done = project.python("-c", PROGRAM, env={"DJANGO_SETTINGS_MODULE": "settings"})

    assert "Traceback" not in done.stderr
    assert client.resume_queue("q")


PATCHED_LATE = """
import os

import django
django.setup()

from django.core.signals import request_started
from django.db import connection
from gevent import monkey, spawn

connection.vendor  # creates the wrapper, as the import of a model does
if os.fork() == 0:
    monkey.patch_all()
    spawn(request_started.send, None).get()
    print("answered", flush=True)
    os._exit(0)
os.wait()
"""


@needs_fork
def test_a_request_without_queries_works_if_gevent_patches_after_the_fork(project):
    project.write("settings.py", SETTINGS)
    done = project.python("-c", PATCHED_LATE, env={"DJANGO_SETTINGS_MODULE": "settings"})
    assert done.stdout == "answered\n", done.stderr
