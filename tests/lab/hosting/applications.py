"""Writes the applications of the guides, and adds views that return a job's id and result.

`/joined` enqueues on the framework's connection, and `/own` on one of a client that was created on
import. The variable VARIANT selects how the web server's application connects.
"""

import sys
from dataclasses import dataclass

import psycopg

from support.integrations.django_project import Project
from support.pages import code, files_of, write_files

FLASK_GUIDE, DJANGO_GUIDE = "docs/howto/flask.md", "docs/howto/django.md#Start"
VARIANTS = CALL_ON_IMPORT, OPEN_POOL = "call on import", "open pool"
DJANGO_POOL = "Django's pool"

ECHO = """
@tasks.task(queue={queue!r})
def echo(number: int) -> int:
    return number
"""

OWN_CLIENT = f"""
import os

from psycopg_pool import ConnectionPool

from pgq_sql import Client
from pgq_sql.tasks import Tasks

if os.environ.get("VARIANT") == {OPEN_POOL!r}:
    pool = ConnectionPool(os.environ["PGQ_DSN"], max_size=20, open=True)
    pool.wait()  # a process of uWSGI can hang if it is forked while a pool's threads connect
    own_client = Client(pool)
else:
    own_client = Client()
if os.environ.get("VARIANT") in {(CALL_ON_IMPORT, DJANGO_POOL)!r}:
    client.check()
    own_client.check()
tasks = Tasks(own_client)

def answer(job):
    return dict(job_id=job.job_id, result=job.result(timeout=30), pid=os.getpid())
"""

FLASK_IMPORTS = """
from flask import request

from shop import app as application, client, db, echo as joined_echo
"""

FLASK_VIEWS = """
@application.get("/pid")
def pid():
    return str(os.getpid())

@application.post("/joined")
def joined():
    job = joined_echo.enqueue(request.json)
    db.session.commit()
    return answer(job)

@application.post("/own")
def own():
    return answer(echo.enqueue(request.json))
"""

DJANGO_SETTINGS = f"""
import os

ALLOWED_HOSTS = ["localhost"]
ROOT_URLCONF = "urls"
PGQ["DASHBOARD"] = dict(AUTH="urls.allow")
if os.environ.get("VARIANT") == {DJANGO_POOL!r}:
    DATABASES["default"]["OPTIONS"] = dict(pool=True)
"""

DJANGO_WSGI = """
import logging
import os

from django.core.wsgi import get_wsgi_application
from django.db import connection

logging.basicConfig()
os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
application = get_wsgi_application()
if connection.pool:
    connection.pool.open(wait=True)  # for the same reason as the client's pool

import urls  # Django would import it only after the fork
"""

DJANGO_IMPORTS = """
from django.db import transaction
from django.http import HttpResponse, JsonResponse

from pgq_sql.django import client
from shop.tasks import echo as joined_echo, greet
"""

DJANGO_VIEWS = """
def allow(request):
    return True

def pid(request):
    return HttpResponse(os.getpid())

def orders(request):
    greet.enqueue(request.body.decode())  # an unread body makes uWSGI reset the connection
    return HttpResponse()

def joined(request):
    with transaction.atomic():
        job = joined_echo.enqueue(int(request.body))
    return JsonResponse(answer(job))

def own(request):
    return JsonResponse(answer(echo.enqueue(int(request.body))))

urlpatterns += [path(view.__name__, view) for view in (pid, orders, joined, own)]
"""


@dataclass(frozen=True)
class Application:
    name: str
    variants: tuple[str, ...]
    worker: list[str]
    dashboard: str | None = None


def flask(folder, dsn):
    echo = ECHO.format(queue="emails")
    write_files(FLASK_GUIDE, folder)
    with (folder / "shop.py").open("a") as shop:
        shop.write(echo)
    (folder / "wsgi.py").write_text(FLASK_IMPORTS + OWN_CLIENT + echo + FLASK_VIEWS)
    with psycopg.connect(dsn) as conn:
        conn.execute(code(FLASK_GUIDE, "sql"))
    worker = [sys.executable, "-m", "pgq_sql", "worker", "shop:tasks"]
    return Application("Flask", VARIANTS, worker)


def django(folder, dsn):
    echo = ECHO.format(queue="default")
    project = Project(folder, dsn)
    project.write("settings.py", 'INSTALLED_APPS = ["shop"]\n')  # the guide adds our app
    files = files_of(DJANGO_GUIDE) | files_of("docs/howto/django-deploy.md#Dashboard")
    for name, source in files.items():
        project.write(name, source)
    project.write("settings.py", DJANGO_SETTINGS)
    project.write("shop/tasks.py", echo)
    project.write("urls.py", DJANGO_IMPORTS + OWN_CLIENT + echo + DJANGO_VIEWS)
    project.write("wsgi.py", DJANGO_WSGI)
    project.python("manage.py", "migrate")
    worker = [sys.executable, "manage.py", "pgq", "worker"]
    return Application("Django", (*VARIANTS, DJANGO_POOL), worker, dashboard="/jobs/")
