"""Runs the examples of the pages on workers, child processes and timeouts."""

import re
import shlex
import signal
import subprocess
import sys
from datetime import timedelta

import pytest

from pgq_sql import BatchConsumer, Worker
from pgq_sql.tasks import Tasks
from support.pages import code, queue_is_empty, run_sql
from support.postgres.servers import wait_until
from support.worker.resources import WAIT_TIMEOUT

PAGE = "docs/howto/workers.md"
HANDLERS = f"{PAGE}#Plain handlers"
TIMEOUTS = "docs/howto/timeouts.md"
COMMANDS = [
    command
    for page in (PAGE, "docs/howto/processes.md", "docs/howto/autoscaling.md")
    for command in re.findall(r"pgq (worker .*)", code(page, "sh"))
]
APP = """
from pgq_sql import Client
from pgq_sql.tasks import Tasks

tasks = Tasks(Client())

@tasks.task(queue="q")
def greet() -> str:
    return "hello"
"""


def measure(batch):
    return [len(job.payload) if job.payload else ValueError("no text") for job in batch]


def test_handlers(client, conn, capsys):
    names = {"__name__": "jobs"}
    exec(code(HANDLERS, "python"), names)
    handlers = names["HANDLERS"] | {"texts": BatchConsumer(measure)}
    conn.execute("create table events (at integer)")
    payloads = {
        "mails": [{"to": "ada"}],
        "tenant.a": [{"to": "bob"}],
        "events": [{"at": 1}, {"at": 2}],
        "texts": ["abc", ""],
    }
    ids = {}
    for queue, values in payloads.items():
        client.create_queue(queue, max_attempts=1, keep_done=timedelta(hours=1))
        ids[queue] = [client.enqueue(queue, value).job_id for value in values]

    report = Worker(client, handlers, concurrency=1).run(until_idle=True)

    assert (report.acked, report.dead) == (5, 1)
    assert sorted(capsys.readouterr().out.splitlines()) == ["mail to ada", "mail to bob"]
    assert client.wait(ids["texts"][0], timeout=0) == 3
    assert conn.execute("select sum(at) from events").fetchone() == (3,)


@pytest.mark.lab
def test_script_creates_its_queue(client, conn, database, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", database)
    command = [sys.executable, "-c", code(HANDLERS, "python")]
    created = "select from pgq_sql.queues where queue = 'mails'"

    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as worker:
        try:
            wait_until(lambda: conn.execute(created).fetchall(), 4 * WAIT_TIMEOUT)
            client.enqueue("mails", {"to": "ada"})
            wait_until(lambda: queue_is_empty(conn), WAIT_TIMEOUT)
            worker.send_signal(signal.SIGTERM)
            output, _ = worker.communicate(timeout=WAIT_TIMEOUT)
        finally:
            worker.kill()

    assert (worker.returncode, output) == (0, "mail to ada\n")


def test_tasks_with_progress_and_a_timeout(client):
    names = {"tasks": Tasks(client)}
    exec(code(f"{PAGE}#Progress", "python") + code(TIMEOUTS, "python"), names)
    client.create_queue("default", keep_done=timedelta(hours=1))
    job = names["make_report"].enqueue(3)
    names["convert"].enqueue(1)

    report = names["tasks"].worker().run(until_idle=True)

    assert report.acked == 2
    assert job.get_progress() == {"page": 2}


def test_run_time_limit(conn):
    run_sql(conn, TIMEOUTS, 0)

    lease = "select lease_until - observed_at from pgq_sql.claim('videos', 'me', 1, '1 day')"
    assert conn.execute(lease).fetchone() == (timedelta(hours=1),)


@pytest.mark.lab
@pytest.mark.parametrize("command", COMMANDS)
def test_commands(client, database, tmp_path, monkeypatch, command):
    monkeypatch.setenv("PGQ_DSN", database)
    (tmp_path / "app.py").write_text(APP)
    job = client.enqueue("q", {}, headers={"task": "greet"}, keep_done=timedelta(hours=1))

    arguments = [sys.executable, "-m", "pgq_sql", *shlex.split(command), "--until-idle"]
    subprocess.run(arguments, cwd=tmp_path, timeout=4 * WAIT_TIMEOUT, check=True)

    assert client.wait(job.job_id, timeout=0) == "hello"
