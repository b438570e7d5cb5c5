"""pytest-postgresql supplies the server of the shared fixtures, whoever starts it."""

import os
import subprocess
import sys
from pathlib import Path

import psycopg
import pytest
from pytest_postgresql.executors import NoopExecutor, PostgreSQLExecutor

from support.fixtures import CHOICE
from support.postgres import executors
from support.postgres.executors import SHARED_SETTINGS, Source
from support.postgres.servers import ROOT, Choice


@pytest.mark.parametrize(
    ("choice", "uid", "source"),
    [
        (Choice(bindir=Path("installed")), 1000, Source.PROCESS),
        (Choice(bindir=Path("installed")), 0, Source.LAUNCHER),
        (Choice(bindir=Path("embedded")), 1000, Source.LAUNCHER),
        (Choice(dsn=""), 1000, Source.RUNNING),
        (Choice(dsn="host=h"), 0, Source.RUNNING),
    ],
)
def test_source(choice, uid, source, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: uid)
    monkeypatch.setattr(executors, "embedded_bindir", lambda: Path("embedded"))
    assert Source.of(choice) is source


def test_the_server_comes_from_the_library(server, executor, pytestconfig):
    started = Source.of(pytestconfig.stash[CHOICE]) is Source.PROCESS
    assert type(executor) is (PostgreSQLExecutor if started else NoopExecutor)
    # Only the library's fixtures create this database.
    query = "select datistemplate from pg_database where datname = %s"
    assert server.execute(query, [executor.template_dbname]) == [(True,)]


def test_the_settings_of_a_temporary_server(server):
    if not server.temporary:
        pytest.skip("the tests did not start the server")
    expected = SHARED_SETTINGS | {"server_encoding": "UTF8"}
    assert {name: server.execute(f"show {name}")[0][0] for name in expected} == expected
    assert Path(server.host).stat().st_mode & 0o077 == 0, "the socket must be private"


class TestProcess:
    @pytest.fixture(autouse=True)
    def only_the_process_fixture(self, executor):
        if not isinstance(executor, PostgreSQLExecutor):
            pytest.skip("postgresql_proc did not start the server")

    def test_the_port_requires_a_password(self, executor):
        with pytest.raises(psycopg.OperationalError, match="no password supplied"):
            psycopg.connect(host=executor.host, port=executor.port, user=executor.user)

    def test_the_databases_are_beside_the_socket(self, server):
        ((data,),) = server.execute("show data_directory")
        assert Path(data, "base").resolve() == Path(server.host, "base").resolve()

    @pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
    def test_the_server_lacks_the_marker_that_exit_handlers_kill_by(self, executor):
        pid = Path(executor.datadir, "postmaster.pid").read_text().split()[0]
        environment = Path("/proc", pid, "environ").read_bytes()
        assert b"PGDATA=" in environment
        assert b"mirakuru_uuid=" not in environment


def start_pytest(*options, **variables):
    """Start a pytest process that runs the test of the server's origin."""
    test = f"{__file__}::{test_the_server_comes_from_the_library.__name__}"
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *options, test]
    return subprocess.Popen(
        command, cwd=ROOT, env=os.environ | variables, stdout=subprocess.PIPE, text=True
    )


def assert_passes(process, source):
    output, _ = process.communicate(timeout=120)
    assert process.returncode == 0, output
    assert f", {source.value}\n" in output


@pytest.mark.full
def test_two_runs_share_a_running_server(server):
    with start_pytest(PGQ_DSN=server.dsn()) as first, start_pytest(PGQ_DSN=server.dsn()) as second:
        assert_passes(first, Source.RUNNING)
        assert_passes(second, Source.RUNNING)


@pytest.mark.full
def test_the_embedded_server():
    with start_pytest("--pg=embedded") as process:
        assert_passes(process, Source.LAUNCHER)
