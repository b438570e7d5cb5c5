"""Follows docs/howto/fastapi.md from a copy of the example to a separate worker."""

import os
import re
import shlex
import shutil
import subprocess
import sysconfig
from contextlib import contextmanager

import psycopg
import pytest
from httpx2 import request

from support.commands.console import until_ctrl_c
from support.install.releases import PREVIOUS_PACKAGE, tree
from support.pages import code, session, shows, text_of
from support.postgres.servers import ROOT, wait_until

PAGE = "docs/howto/fastapi.md"
EXAMPLE = ROOT / "examples/fastapi"
TIMEOUT = 60
REVISION = """
from alembic import op
import pgq_sql.alembic

revision, down_revision = "upgrade_queue", "create_orders"
"""


@pytest.fixture
def project(empty_database, server, tmp_path, monkeypatch):
    """The current directory, with the environment that the section Install sets up."""
    monkeypatch.setenv("PGQ_DSN", empty_database)
    monkeypatch.setenv("PGQ_TEST_DSN", server.dsn())
    monkeypatch.setenv("PATH", sysconfig.get_path("scripts"), prepend=os.pathsep)
    # Only the plugins that the page installs.
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTEST_ADDOPTS", "-p pgq_sql -p anyio -W error")
    monkeypatch.chdir(tmp_path)
    return tmp_path


def run(command, expected=""):
    done = subprocess.run(shlex.split(command), capture_output=True, text=True, timeout=TIMEOUT)
    assert done.returncode == 0, done.stdout + done.stderr
    assert shows(expected.strip(), done.stdout), done.stdout


@contextmanager
def serving(command, log):
    """Run uvicorn on a free port, and yield its address and the function that reads its log."""
    with until_ctrl_c(f"{command} --port 0", log) as output:
        wait_until(lambda: "Uvicorn running" in output(), TIMEOUT)
        yield re.search(r"http://[\d.:]+", output())[0], output


def send(address, curl):
    path = shlex.split(curl)[-1].removeprefix("localhost:8000")
    method = "POST" if "-X POST" in curl else "GET"
    return request(method, address + path, timeout=TIMEOUT, trust_env=False).raise_for_status().text


def test_the_page_quotes_the_example():
    text = text_of(PAGE)
    excerpts = re.findall(r"(?ms)^```python\n# (\S+\.py)\n(.*?)^```", text)

    assert len(excerpts) == text.count("```python\n")
    for name, source in excerpts:
        assert source in (EXAMPLE / name).read_text()


@pytest.mark.lab
def test_the_revisions_of_the_example_match_its_models(project):
    shutil.copytree(EXAMPLE, project, dirs_exist_ok=True)
    for command in ("upgrade head", "check", "downgrade base"):
        run(f"alembic {command}")


def test_the_whole_page(project, empty_database):
    shutil.copytree(EXAMPLE, project, dirs_exist_ok=True)
    migrate = session(f"{PAGE}#Create the schema and the queues")
    for command, expected in [*migrate, *session(f"{PAGE}#Test")]:
        run(command, expected)

    commands = session(f"{PAGE}#Run the worker in the lifespan")
    (uvicorn, first_mail), (curl, response), (status_curl, status) = commands
    with serving(uvicorn, project / "with_worker.log") as (address, output):
        assert send(address, curl) == response.strip()
        wait_until(lambda: shows(first_mail, output()), TIMEOUT)
        wait_until(lambda: send(address, status_curl) == status.strip(), TIMEOUT)

    app = project / "app.py"
    app.write_text(app.read_text().replace("lifespan=lifespan", ""))
    ((worker, second_mail),) = session(f"{PAGE}#Run the worker as a service")
    with (
        serving(uvicorn, project / "without_worker.log") as (address, _),
        until_ctrl_c(worker, project / "worker.log") as output,
    ):
        send(address, curl)
        wait_until(lambda: shows(second_mail, output()), TIMEOUT)

    with psycopg.connect(empty_database) as conn:
        assert conn.execute("select receipt from orders").fetchall() == [("sent",)] * 2
        assert conn.execute("select name from pgq_sql.schedules").fetchall() == [("report",)]


@pytest.mark.lab
def test_the_example_of_the_previous_release_passes_its_tests_after_the_upgrade(project):
    shutil.copytree(tree(PREVIOUS_PACKAGE) / "examples/fastapi", project, dirs_exist_ok=True)
    upgrade = code("docs/howto/alembic.md#Upgrade in a revision", "python")
    (project / "migrations/versions/upgrade_queue.py").write_text(REVISION + upgrade)
    run("pytest")
