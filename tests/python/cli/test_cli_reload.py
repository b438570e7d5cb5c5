"""`pgq worker --reload`."""

import os
import signal
import socket
import subprocess
import sys
from contextlib import contextmanager

import pytest

from pgq_sql import Client, Schedule, Worker
from support.commands import cli
from support.postgres.servers import wait_until
from support.worker.probes import probe
from support.worker.workers import SECOND, WAIT_TIMEOUT

APP = """
import pathlib, time

def handle(job):
    pathlib.Path("started").touch()
    while job.payload == "wait" and not pathlib.Path("go").exists():
        time.sleep(0.01)
    return {version}

HANDLERS = {{"q": handle}}
"""


@pytest.fixture
def client(database):
    with Client(database) as client:
        client.create_queue("q", keep_done=600 * SECOND)
        yield client


def save(folder, version):
    (folder / "new").write_text(APP.format(version=version))
    os.utime(folder / "new", (0, 0))  # Python's cache cannot tell the versions apart
    (folder / "new").replace(folder / "app.py")


@contextmanager
def supervisor(database, folder, *flags, program=("-m", "pgq_sql")):
    save(folder, 1)
    with (
        (folder / "log").open("w") as log,
        subprocess.Popen(
            [sys.executable, *program, "worker", "app:HANDLERS", "--reload", *flags],
            cwd=folder,
            env=os.environ | {"PGQ_DSN": database},
            stdout=subprocess.PIPE,
            stderr=log,
            text=True,
            process_group=0,
        ) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


def wait_for_log(folder, text):
    wait_until(lambda: text in (folder / "log").read_text(), WAIT_TIMEOUT, message=text)


def start_job(client, folder):
    for name in ("started", "go"):
        (folder / name).unlink(missing_ok=True)
    job_id = client.enqueue("q", "wait").job_id
    wait_until((folder / "started").exists, WAIT_TIMEOUT)
    return job_id


@pytest.mark.lab
def test_changes_restart_the_worker_gracefully(client, database, tmp_path):
    with supervisor(database, tmp_path) as process:
        first = start_job(client, tmp_path)
        save(tmp_path, "(")
        wait_for_log(tmp_path, "stopping: waiting")
        (tmp_path / "go").touch()
        wait_for_log(tmp_path, "the worker exited with status 1; waiting for a change")
        save(tmp_path, 2)
        second = start_job(client, tmp_path)
        os.killpg(process.pid, signal.SIGINT)
        wait_until(lambda: (tmp_path / "log").read_text().count("stopping:") == 2, WAIT_TIMEOUT)
        (tmp_path / "go").touch()
        summaries, _ = process.communicate(timeout=WAIT_TIMEOUT)
    assert process.returncode == 0
    assert summaries.count("claimed 1, acked 1") == 2
    assert [client.wait(one, 0) for one in (first, second)] == [1, 2]
    assert "importing app failed: SyntaxError" in (tmp_path / "log").read_text()


@pytest.mark.lab
def test_a_worker_of_pgq_sql_restarts_under_that_name(client, database, tmp_path):
    script = tmp_path / "bin/pgq-sql"
    script.parent.mkdir()
    script.write_text("from pgq_sql.cli import main\nmain()\n")
    with supervisor(database, tmp_path, program=[script]) as process:
        assert client.wait(client.enqueue("q").job_id, WAIT_TIMEOUT) == 1
        (tmp_path / "app.py").write_text("")
        wait_for_log(tmp_path, "See pgq-sql worker --help.")
        save(tmp_path, 2)
        assert client.wait(client.enqueue("q").job_id, WAIT_TIMEOUT) == 2
        process.terminate()
        process.communicate(timeout=WAIT_TIMEOUT)
    assert process.returncode == 0


@pytest.mark.lab
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_the_worker_and_its_children_end_with_the_supervisor(number, client, database, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    with supervisor(database, tmp_path, "--processes=1", f"--health-port={port}") as process:
        assert client.wait(client.enqueue("q").job_id, WAIT_TIMEOUT) == 1
        save(tmp_path, 2)
        wait_until(lambda: client.wait(client.enqueue("q").job_id) == 2, WAIT_TIMEOUT)
        assert probe(port, "/livez")[0] == 200
        process.send_signal(number)
        summaries, _ = process.communicate(timeout=WAIT_TIMEOUT)
    assert summaries.count("claimed") == 2


def test_an_edit_of_a_schedule_can_be_undone(client, conn, database, tmp_path):
    old, new = "0 0 29 2 *", "0 1 29 2 *"
    for cron in (old, new):
        schedules = [Schedule("s", "q", cron=cron)]
        Worker(client, {"q": print}, schedules=schedules).run(until_idle=True)
    (tmp_path / "plan.py").write_text(
        f"from pgq_sql import Schedule\nSCHEDULES = [Schedule('s', 'q', cron={old!r})]"
    )
    with supervisor(database, tmp_path, "--schedules=plan:SCHEDULES") as process:
        wait_for_log(tmp_path, "schedule s: ")
        process.terminate()
        process.communicate(timeout=WAIT_TIMEOUT)
    assert conn.execute("select cron from pgq_sql.schedules").fetchall() == [(old,)]


def test_watchfiles_is_required(monkeypatch):
    monkeypatch.setitem(sys.modules, "watchfiles", None)
    result = cli.pgq(cli.UNREACHABLE, "worker", "app:HANDLERS", "--reload", fails=True)
    assert result.err == "pgq: --reload needs watchfiles: pip install 'pgq_sql[reload]'\n"
