"""Tests of `pgq demo`, on an existing server and on one that it starts."""

import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from datetime import timedelta
from functools import partial
from pathlib import Path

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql._local_server import _launcher
from pgq_sql.cli import main
from pgq_sql.cli._commands.demo import _server, _work
from pgq_sql.cli._commands.demo._work import LineCounts, count_lines, standard_library
from support.install.install_methods import pgq
from support.postgres.servers import wait_until


@pytest.fixture
def demo(monkeypatch, capsys):
    """Runs a short demo in this process, checks its exit status and returns its output."""
    for name in ("PGQ_DSN", *_launcher.LIBPQ_VARIABLES):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("COLUMNS", "200")
    monkeypatch.setattr(_work, "PINGS", 2)
    monkeypatch.setattr(_work, "BACKOFF", timedelta(0))

    def run(*arguments, status=0):
        monkeypatch.setattr(sys, "argv", ["pgq", "demo", "--limit=30", *arguments])
        with pytest.raises(SystemExit) as exited:
            sys.exit(main())
        output = capsys.readouterr()
        assert (exited.value.code or 0) == status, output
        return output

    return run


@pytest.mark.lab
def test_removes_the_schema_it_installed(demo, empty_database):
    out, err = demo(f"--dsn={empty_database}")
    assert err == ""
    assert re.search(r"files counted, each once +│ +31 ", out)
    assert "dead-lettered after 3 attempts" in out
    assert "Removed the schema pgq_sql." in out
    with psycopg.connect(empty_database) as conn:
        assert conn.execute("select to_regnamespace('pgq_sql')").fetchone() == (None,)


def test_repeated_runs_do_not_affect_other_queues(demo, database, client, conn, monkeypatch):
    client.enqueue("q")
    monkeypatch.setenv("PGQ_DSN", database)
    for _ in range(2):
        assert 'queue "demo" remains' in demo().out
    assert conn.execute("select queue, attempt from pgq_sql.jobs").fetchall() == [("q", 0)]


def test_rejects_a_queue_in_use(demo, database, conn):
    conn.execute("select pgq_sql.create_queue('demo'); select pgq_sql.enqueue('demo')")
    assert 'queue "demo" already has jobs' in demo(f"--dsn={database}", status=1).err
    assert conn.execute("select attempt from pgq_sql.jobs").fetchall() == [(0,)]


def test_unreachable_server(demo, tmp_path):
    (line,) = demo(f"--dsn=host={tmp_path}", status=3).err.splitlines()
    assert line.startswith("pgq: ")
    assert str(tmp_path) in line


def test_an_error_names_the_variable_that_selects_the_server(demo, tmp_path, monkeypatch):
    monkeypatch.setenv("PGHOST", str(tmp_path))
    assert demo(status=3).err.endswith("To use a temporary server, unset PGHOST.\n")


def test_shows_the_output_of_a_failed_program(demo, monkeypatch):
    monkeypatch.setattr(_server, "Cluster", partial(_launcher.Cluster, settings={"unknown": 1}))
    (line,) = demo(status=1).err.splitlines()
    assert "pg_ctl exited with status 1" in line
    assert 'parameter "unknown"' in line


def test_failed_check_sets_the_exit_status(demo, database, monkeypatch):
    monkeypatch.setattr(_work.Demo, "verify", lambda *_: ["wrong count"])
    assert "check failed: wrong count" in demo(f"--dsn={database}", status=1).out


@pytest.mark.lab
def test_keep_prints_working_commands(demo):
    # The server must outlast the process.
    out = pgq(None, "demo", "--limit=3", "--keep").out
    dsn = re.search(r'"(postgresql:.*?)"', out)[1]
    try:
        with psycopg.connect(dsn) as conn:
            dead = conn.execute("select attempt, payload ->> 'name' from pgq_sql.dead_jobs")
            ((attempt, name),) = dead.fetchall()
        assert (attempt, Path(name).name) == (3, "late.py")
    finally:
        subprocess.run(out.partition("To stop the server: ")[2], shell=True, check=True, timeout=30)
    assert not Path(conninfo_to_dict(dsn)["host"]).exists()


@pytest.mark.lab
def test_a_kept_server_outlasts_a_killed_demo(demo):
    command = [sys.executable, "-m", "pgq_sql", "demo", "--web", "--keep", "--port=0", "--json"]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)  # under root, the server runs as another user
        env = os.environ | {"TMPDIR": folder}
        with subprocess.Popen(command, env=env, stdout=subprocess.PIPE) as process:
            assert process.stdout.readline()
            process.kill()
        watchdog = ["pgrep", "-f", f"pgq-watchdog.*{folder}"]
        wait_until(lambda: subprocess.call(watchdog), 60, message="the end of the watchdog")

        pid_file = next(Path(folder).rglob("postmaster.pid"), None)
        assert pid_file, "the server has stopped"

        os.kill(int(pid_file.read_text().split()[0]), signal.SIGINT)
        wait_until(lambda: not pid_file.exists(), 60, message="the end of the server")


def test_removes_the_server_it_started(demo, monkeypatch):
    monkeypatch.setenv("LANG", "xx_XX.UTF-8")
    monkeypatch.setenv("PGOPTIONS", "-c role=of_another_server")
    dsn = json.loads(demo("--json").out)["dsn"]
    assert not Path(conninfo_to_dict(dsn)["host"]).exists()


def test_a_data_directory_may_require_a_password(monkeypatch):
    monkeypatch.setenv("PGPASSWORD", "secret")
    for name in _launcher.LIBPQ_VARIABLES:
        monkeypatch.delenv(name, raising=False)
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        data = Path(folder)
        with _launcher.Cluster(data=data) as cluster, psycopg.connect(cluster.uri) as conn:
            conn.execute("alter role postgres password 'secret'")
        (data / "pg_hba.conf").write_text("local all all scram-sha-256\n")
        with (
            _server.demo_server("", data, keep=False) as server,
            psycopg.connect(server.dsn) as conn,
        ):
            assert conn.pgconn.used_password


def test_rejects_a_data_directory_with_other_files(demo, tmp_path):
    (tmp_path / "notes").touch()
    assert "data directory" in demo(f"--data={tmp_path}", status=1).err
    assert tmp_path.stat().st_uid == os.geteuid()


def test_libpq_variables_select_a_server(monkeypatch):
    monkeypatch.setenv("PGSERVICE", "mine")
    with _server.demo_server("", None, keep=False) as server:
        assert (server.dsn, server.started) == ("", False)


def test_no_server_installed(demo, monkeypatch):
    monkeypatch.setattr(_launcher, "_candidates", list)
    assert "set PGQ_DSN" in demo(status=1).err


def test_count_lines(tmp_path):
    path = tmp_path / "x.py"
    path.write_bytes(b"# one\n\n  # two\ncode = 1  # no comment\n\t\n\xff\x00\r\nlast")
    assert count_lines(path) == LineCounts(
        "e2934cf0eb9fe3f18d4321c972e1367984e86a6174bcf79ac22ce8dd39a432bb", 3, 2, 2
    )


def test_standard_library():
    paths = standard_library()
    assert len(paths) > 500
    assert all(path.suffix == ".py" and "site-packages" not in path.parts for path in paths)
    assert Path(os.__file__) in paths
