"""Long-running commands ask the database backend for the login of each new connection."""

import json
import os
import re
from contextlib import ExitStack
from urllib.request import urlopen

import pytest
from psycopg.conninfo import conninfo_to_dict

from support.commands.forked import start_module
from support.integrations.django_project import TIMEOUT
from support.integrations.web import logged_in
from support.postgres.servers import wait_until

BACKEND = """
import json, pathlib
from django.db.backends.postgresql import base

class DatabaseWrapper(base.DatabaseWrapper):
    def get_connection_params(self):
        return super().get_connection_params() | json.loads(pathlib.Path("login").read_text())
"""

TASKS = """
from pgq_sql.django import tasks
from pgq_sql.tasks import current_job

def handle(job):
    with job.transaction():
        pass

async def async_handle(job):
    async with job.transaction():
        pass

@tasks.task(queue="q", name="task")
def task() -> None:
    handle(current_job())

HANDLERS, ASYNC = {"q": handle}, {"q": async_handle}
"""


@pytest.fixture
def start_and_rotate(project, client, conn, role, server):
    """Starts a command, and locks its user out once it prints a pattern. Returns the match."""
    folder = project.folder
    project.write("shop/base.py", BACKEND)
    project.write("shop/tasks.py", TASKS)
    project.write("settings.py", 'DATABASES["default"]["ENGINE"] = "shop"')

    def new_user():
        login = conninfo_to_dict(role())
        for capability in ("worker", "producer", "observer"):
            conn.execute("select pgq_sql.grant_access(%s, %s)", [login["user"], capability])
        (folder / "new").write_text(json.dumps({key: login[key] for key in ("user", "password")}))
        (folder / "new").replace(folder / "login")
        return login["user"]

    def run(pattern, *arguments):
        def match():
            return re.search(pattern, "".join(path.read_text() for path in folder.glob("std*")))

        first = new_user()
        command = folder / "manage.py", ["pgq", *arguments, "--skip-checks"]
        process = stack.enter_context(
            start_module(*command, folder, cwd=folder, env={**os.environ})
        )
        stack.callback(process.join, TIMEOUT)
        stack.callback(process.terminate)
        wait_until(match, TIMEOUT)
        new_user()
        server.execute(f"alter role {first} nologin")
        server.execute(
            "select pg_terminate_backend(pid, 10000) from pg_stat_activity where usename = %s",
            [first],
        )
        return match()[0]

    with ExitStack() as stack:
        yield run


def run_job(client):
    job_id = client.enqueue("q", {}, headers={"task": "task"}, max_attempts=100).job_id
    wait_until(lambda: client.get_job(job_id).state == "done", TIMEOUT)


def page(url):
    with urlopen(url, timeout=TIMEOUT) as response:
        return response.read().decode()


@pytest.mark.parametrize(
    "arguments",
    [
        "",
        "shop.tasks:HANDLERS --processes=1",
        pytest.param("--processes=1", marks=pytest.mark.lab),
    ],
)
def test_worker(start_and_rotate, client, arguments):
    start_and_rotate("queues q", "worker", *arguments.split())
    run_job(client)


@pytest.mark.lab
def test_async_worker_with_metrics(start_and_rotate, client):
    options = "--metrics-port=0", "--queue-metrics"
    port = start_and_rotate(r"(?<=port )\d+", "worker", "shop.tasks:ASYNC", *options)
    run_job(client)
    client.create_queue("unserved")
    assert 'queue="unserved"' in page(f"http://127.0.0.1:{port}/metrics")


@pytest.mark.lab
def test_web(start_and_rotate, client):
    client.create_queue("unserved")
    with logged_in(start_and_rotate(r"http://\S+token=\w+", "web", "--port=0")) as http:
        assert "unserved" in http.get("/").text


@pytest.mark.lab
def test_outbox(start_and_rotate, client, database):
    client.create_queue("out")
    start_and_rotate("queues out", "outbox", "out", "--target-dsn", database)
    client.enqueue_outbox("out", "q", {})
    wait_until(lambda: client.claim("q", "test"), TIMEOUT)
