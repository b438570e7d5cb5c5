"""The pytest plugin shares a server among processes, and leaves no server of its own running."""

import os
import signal
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql._local_server._launcher import LIBPQ_VARIABLES, Cluster
from pgq_sql._schema import _install
from pgq_sql.testing import _servers
from pgq_sql.testing._install_slots import LOCKS_PER_INSTALLATION, count_slots, install_slot
from support.install.upgrade import PREVIOUS
from support.integrations.django_project import Project
from support.postgres.servers import tmpfs, wait_until
from support.postgres.sql import scalar

# Waits until no slot is held, before the first migration and after the last.
WITHOUT_SLOT = """
import pathlib, time
from django.db import connection
from django.db.models.signals import post_migrate, pre_migrate

def wait(signal, **_):
    with connection.cursor() as cursor:
        while cursor.execute("select 1 from pg_locks where locktype = 'advisory'").fetchone():
            time.sleep(0.05)
    pathlib.Path("free-before" if signal is pre_migrate else "free-after").touch()

pre_migrate.connect(wait)
post_migrate.connect(wait)
"""

WAITING_TEST = """
import pathlib, signal, sys, time
import psycopg

{handler}
before = signal.getsignal(signal.SIGTERM)

def test(pgq_server):
    assert signal.getsignal(signal.SIGTERM) is before
    with psycopg.connect(pgq_server) as conn:
        ((data,),) = conn.execute("show data_directory")
    pathlib.Path("data").symlink_to(data)
    time.sleep(60)
"""


@contextmanager
def running_pytest(folder, *arguments, **variables):
    hidden = ("PYTEST_", "PGQ_", *LIBPQ_VARIABLES)
    kept = {name: value for name, value in os.environ.items() if not name.startswith(hidden)}
    command = [sys.executable, "-m", "pytest", "-p", "pgq_sql", *arguments]
    environment = kept | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"} | variables
    with subprocess.Popen(command, cwd=folder, env=environment, start_new_session=True) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.parametrize(
    ("number", "handler", "status"),
    [
        (signal.SIGTERM, "", -signal.SIGTERM),
        (signal.SIGTERM, "import os; signal.signal(signal.SIGTERM, lambda *_: os._exit(7))", 7),
        (signal.SIGKILL, "", -signal.SIGKILL),
    ],
    ids=["SIGTERM", "own handler", "SIGKILL"],
)
def test_the_server_ends_with_pytest(tmp_path, number, handler, status):
    (tmp_path / "test_waiting.py").write_text(WAITING_TEST.format(handler=handler))
    with running_pytest(tmp_path, LANG="xx_XX.UTF-8") as process:
        wait_until((tmp_path / "data").exists, 60, message="the start of the server")
        directory = (tmp_path / "data").resolve().parent
        with (directory / "log").open() as log:
            os.killpg(process.pid, number)
            assert process.wait(60) == status
            wait_until(lambda: not directory.exists(), 60, message="the removal of the server")
            assert "database system is shut down" in log.read()


def test_variables_do_not_redirect_a_temporary_server(monkeypatch):
    monkeypatch.setenv("PGHOSTADDR", "not an address")
    monkeypatch.setenv("PGPORT", "1")
    monkeypatch.setenv("PGCHANNELBINDING", "require")
    with _servers.temporary() as dsn, psycopg.connect(_servers.uri(dsn, "postgres")) as conn:
        assert Path(scalar(conn, "show data_directory")).parent == Path(conn.info.host)


@pytest.fixture(scope="module")
def default_server():
    """A server whose lock table has the default size."""
    with Cluster(settings=_servers.NON_DURABLE, parent=tmpfs()) as cluster:
        yield cluster.uri


@pytest.mark.parametrize("release", [PREVIOUS, "head"], ids=["through all releases", "directly"])
def test_an_installation_holds_no_more_than_the_stated_locks(empty_database, release):
    with psycopg.connect(empty_database) as conn:
        _install.apply(_install.runner(conn), "pgq_sql", lambda _: _install.resolve(release))
        query = """select count(distinct (locktype, relation, classid, objid)) from pg_locks
            where pid = pg_backend_pid()"""
        assert scalar(conn, query) <= LOCKS_PER_INSTALLATION, (
            "raise the figure in _install_slots.py and docs/reference/limits.md"
        )


def plain_project(folder, dsn, tests):
    (folder / "test_jobs.py").write_text(
        "".join(f"def test_{n}(pgq_client): pgq_client.create_queue('q')\n" for n in range(tests))
    )
    return [f"--pgq-dsn={dsn}"]


def django_project(folder, dsn, tests):
    project = Project(folder, dsn)
    project.write("test_jobs.py", "from pgq_sql.django import client\n")
    for n in range(tests):
        project.write("test_jobs.py", f"def test_{n}(db): client.create_queue('q')\n")
    return ["-p", "django", "--ds=settings"]


@pytest.mark.parametrize("project", [plain_project, django_project])
@pytest.mark.lab
def test_an_installation_waits_for_room(default_server, project, tmp_path):
    arguments = project(tmp_path, default_server, 1)
    trying = """select count(*) from pg_stat_activity
        where application_name = 'pgq_sql.testing' and query ~ 'advisory'"""
    with psycopg.connect(default_server, autocommit=True) as conn, ExitStack() as others:
        for _ in range(slots := count_slots(conn)):
            others.enter_context(install_slot(default_server))
        with running_pytest(tmp_path, *arguments, PYTEST_XDIST_WORKER="gw0") as process:
            wait_until(lambda: scalar(conn, trying) > slots, 60, message="a waiting process")
            held = "select count(*) from pg_locks where locktype = 'advisory'"
            assert scalar(conn, held) == slots
            others.close()
            assert process.wait(60) == 0


def test_a_role_with_a_connection_limit_keeps_its_connections_for_the_installation(role, admin):
    dsn = role()
    user = conninfo_to_dict(dsn)["user"]
    admin.execute(f"alter role {user} connection limit 1")
    sessions = "select count(*) from pg_stat_activity where usename = %s"
    with install_slot(dsn):
        wait_until(lambda: scalar(admin, sessions, user) == 0, 60, message="the slot's release")


@pytest.mark.lab
def test_the_migrations_of_a_django_project_hold_no_slot(default_server, tmp_path):
    arguments = django_project(tmp_path, default_server, 1)
    (tmp_path / "conftest.py").write_text(WITHOUT_SLOT)
    with running_pytest(tmp_path, *arguments, PYTEST_XDIST_WORKER="gw0") as process:
        assert process.wait(60) == 0
    assert {one.name for one in tmp_path.glob("free-*")} == {"free-before", "free-after"}


@pytest.mark.lab
@pytest.mark.parametrize("project", [plain_project, django_project])
def test_twelve_processes_share_a_server(default_server, project, tmp_path):
    arguments = project(tmp_path, default_server, 12)
    with running_pytest(tmp_path, *arguments, "-p", "xdist", "-n12") as process:
        assert process.wait(300) == 0
