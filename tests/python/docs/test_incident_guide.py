"""Runs commands of incidents.md on a queue with default settings."""

import os
import re
import subprocess
import sys
from datetime import timedelta
from pathlib import Path

import pytest

from support.commands.cli import pgq, pgq_json
from support.pages import set_clock
from support.postgres.servers import wait_until
from support.worker.workers import PROGRAM_TIMEOUT, states

GUIDES = Path(__file__).parents[3] / "docs/howto"
WINDOW = "select shortest from pgq_sql.retry_window('mails')"
APP = """
import os, time
from datetime import timedelta
from pgq_sql import Client
from pgq_sql.tasks import Tasks

tasks = Tasks(Client())

@tasks.task(queue="mails", timeout=timedelta(seconds=1.1))
def call_webhook() -> None:
    time.sleep(0 if os.path.exists("fixed") else 600)

@tasks.task(queue="mails")
def send_receipt() -> None: ...

worker = tasks.worker(processes=1, report_interval=timedelta(seconds=1))
"""


def commands_of(heading):
    section = (GUIDES / "incidents.md").read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
    return [command.split() for command in re.findall(r"(?m)^\$ pgq (.+)", section)]


def run_section(database, heading):
    return "".join(pgq(database, *command).out for command in commands_of(heading))


@pytest.fixture
def dead(client, conn):
    """The ids of a job that died yesterday and of one that has just died."""
    client.create_queue("mails")
    ids = []
    for seconds, error in (0, "unrelated"), (86400, "outage"):
        set_clock(conn, "clock_timestamp()", seconds)
        ids.append(client.enqueue("mails").job_id)
        client.dead_letter_job(ids[-1], error)
    return ids


def test_a_service_is_down(client, conn, database, dead):
    before = conn.execute(WINDOW).fetchone()
    run_section(database, "A service is down")
    assert conn.execute(WINDOW).fetchone() > before
    assert [client.get_job(job_id).state for job_id in dead] == ["dead", "ready"]


def test_the_database_is_down(database, dead):
    output = run_section(database, "The database is down")
    assert "outage" in output
    assert "unrelated" not in output


def test_jobs_were_enqueued_by_mistake(client, database):
    for queue in "imports", "mails":
        client.create_queue(queue)
    client.enqueue("imports", group_key="acme")
    client.enqueue("mails", headers={"task": "announce"})
    client.enqueue("imports", "wanted", group_key="other")
    client.enqueue("mails", "wanted", headers={"task": "send_receipt"})

    for command in commands_of("Jobs were enqueued by mistake"):
        pgq(database, *command, *(["--yes"] if command[0] == "cancel" else []))

    client.enqueue("imports", "later", group_key="acme")
    assert {job.payload for job in client.claim("imports", "me", n=9)} == {"wanted", "later"}
    assert [job.payload for job in client.claim("mails", "me", n=9)] == ["wanted"]


@pytest.fixture
def process_worker(client, database, tmp_path):
    """Runs APP, with no backoff so that the test is quick."""
    client.create_queue("mails", max_attempts=100, retry_delay=timedelta(0))
    (tmp_path / "app.py").write_text(APP)
    command = [sys.executable, "-m", "pgq_sql", "worker", "app:worker"]
    with subprocess.Popen(command, cwd=tmp_path, env=os.environ | {"PGQ_DSN": database}) as worker:
        yield
        worker.terminate()


@pytest.mark.usefixtures("process_worker")
@pytest.mark.lab
def test_jobs_keep_timing_out(client, conn, database, tmp_path):
    def is_reported():
        return any(one.finding == "failing jobs hold slots" for one in client.doctor())

    pause, running, suspend, resume, suspended, resume_jobs = commands_of("Jobs keep timing out")
    client.enqueue("mails", {}, headers={"task": "call_webhook"})
    wait_until(lambda: states(conn)[0][1] > 3 and is_reported(), PROGRAM_TIMEOUT)

    pgq(database, *pause)
    client.enqueue("mails", {}, headers={"task": "send_receipt"})
    wait_until(lambda: not pgq_json(database, *running)[0]["running"], PROGRAM_TIMEOUT)
    pgq(database, *suspend)
    pgq(database, *resume)
    wait_until(lambda: [state for state, _ in states(conn)] == ["suspended"], PROGRAM_TIMEOUT)
    assert not is_reported()
    assert "HandlerTimeout" in pgq(database, *suspended).out

    (tmp_path / "fixed").touch()
    pgq(database, *resume_jobs)
    wait_until(lambda: not states(conn), PROGRAM_TIMEOUT)
    assert client.queue_stats("mails").dead == 0
