"""The commands and code of docs/start/ work as written and print what the pages show."""

import os
import re
import shlex
import subprocess
import sysconfig
import tomllib

import psycopg
import pytest

from support.commands.console import until_ctrl_c
from support.install.install_methods import run
from support.install.releases import MAIN, tree, versions
from support.integrations.web import logged_in
from support.pages import code, queue_is_empty, run_sql, session, shows, text_of
from support.postgres import servers
from support.postgres.servers import wait_until

PYTHON, SQL = "docs/start/python.md", "docs/start/sql.md"


@pytest.mark.parametrize(
    "written_for",
    [pytest.param(one, marks=() if one == MAIN else pytest.mark.lab) for one in versions(PYTHON)],
)
def test_python(empty_database, tmp_path, monkeypatch, written_for):
    start = str(tree(written_for) / PYTHON)
    monkeypatch.setenv("PGQ_DSN", empty_database)
    monkeypatch.setenv("PATH", sysconfig.get_path("scripts"), prepend=os.pathsep)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "app.py").write_text(code(start, "python"))

    def follow(heading):
        for command, expected in session(f"{start}#{heading}"):
            if not command.startswith("export PGQ_DSN="):
                output = subprocess.check_output(shlex.split(command), text=True)
                assert shows(expected, output), output

    follow("Install the schema")
    follow("Enqueue a job")

    ((command, expected),) = session(f"{start}#Run a worker")
    with until_ctrl_c(command, tmp_path / "worker.log") as log:
        follow("Get the result")
        assert shows(expected, log()), log()

    ((command, expected),) = session(f"{start}#Open the dashboard")
    with until_ctrl_c(f"{command} --port 0", tmp_path / "web.log") as log:
        wait_until(lambda: "\n" in log(), timeout=60, message="the dashboard's address")
        (url,), (shown,) = (re.findall(r"http:\S+", text) for text in (log(), expected))
        assert log() == expected.replace(shown, url)
        with logged_in(url) as http:
            page = http.get("/jobs/1")

    assert page.status_code == 200
    assert "the mail server is down" in page.text
    assert "sent to ada@example.com" in page.text


@pytest.mark.parametrize(
    "page",
    [PYTHON, "README.md", "docs/howto/fastapi.md", "docs/howto/install.md", "examples/README.md"],
)
def test_the_extras_exist(page):
    named = ",".join(re.findall(r"pip install '\.\[(.*?)\]'", text_of(page))).split(",")

    extras = tomllib.loads(text_of("pyproject.toml"))["project"]["optional-dependencies"]
    assert named[0] == "standard"
    assert set(named) <= set(extras)


@pytest.mark.skipif(not servers.psql(), reason="psql is not installed")
@pytest.mark.parametrize("pause", [0.001, 600], ids=["pasted", "read slowly"])
@pytest.mark.parametrize("written_for", versions(SQL))
def test_sql(empty_database, pause, written_for):
    start = str(tree(written_for) / SQL)
    _create, (install, _), _connect = session(start)
    arguments = [empty_database if word == "tutorial" else word for word in install.split()[1:]]

    assert not run(servers.psql(), "-X", *arguments).err

    with psycopg.connect(empty_database, autocommit=True) as conn:
        run_sql(conn, start, pause)
        assert queue_is_empty(conn)
