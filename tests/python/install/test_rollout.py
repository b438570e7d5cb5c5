"""The previous release's package, from the Git history, runs on the current schema."""

import json
import shlex
from contextlib import ExitStack
from functools import partial
from importlib.metadata import version

import pytest

from interface.samples import FOLDER
from pgq_sql import Client
from support.commands import cli
from support.commands.console import until_ctrl_c
from support.install.install_methods import NEWEST, run
from support.install.releases import MAIN, PREVIOUS_PACKAGE, SCHEMAS, installation
from support.integrations.web import logged_in, running
from support.postgres.servers import wait_until
from support.schema import catalog
from support.worker.workers import PROGRAM_TIMEOUT

VERSIONS = {PREVIOUS_PACKAGE: f"{PREVIOUS_PACKAGE}.0", MAIN: version("pgq_sql")}

APPLICATION = """
import time
from datetime import date, timedelta
from importlib.metadata import version
from pathlib import Path

from pydantic import BaseModel

from pgq_sql import Client
from pgq_sql.tasks import Tasks, current_job

PACKAGE, KEEP = version("pgq_sql"), timedelta(hours=1)
tasks = Tasks(Client())

class Order(BaseModel):
    due: date
    note: str = ""

def charge() -> str:
    # Waiting for the other worker ensures that each gets one of the two orders.
    Path(f"{PACKAGE}.charging").touch()
    while len(list(Path().glob("*.charging"))) < 2:
        time.sleep(0.02)
    return PACKAGE

@tasks.task(queue="q", keep_done=KEEP)
def ship(order: Order) -> list[str]:
    charged_by = current_job().step("charge", charge)
    current_job().wait_for("paid")
    return [order.due.strftime("%d.%m."), charged_by, PACKAGE]

@tasks.task(queue="q", keep_done=KEEP)
def report() -> str:
    return PACKAGE

tasks.schedule(report.prepare(), name="report", cron="@yearly")
"""
PRODUCER = """
from app import *
with tasks.get_client():
    print(ship.enqueue(Order(due=date(2030, 1, 2))).job_id)
"""
WORKER = "worker", "app:tasks", "--concurrency=1", "--prefetch=0"


def program(package):
    return installation(package).scripts / "pgq"


def pgq(package, dsn, *arguments, **options):
    return run(program(package), *arguments, dsn=dsn, **options)


def test_workers_of_both_packages_continue_each_others_jobs(
    client, database, tmp_path, monkeypatch
):
    def has_steps(job_id):
        return client.get_steps(job_id) and client.get_job(job_id).state != "running"

    def finish(charged_by):
        """Let the order that a package has charged continue, and run the schedule."""
        client.signal(orders[VERSIONS[charged_by]], "paid")
        return orders[VERSIONS[charged_by]], client.run_schedule("report").job_id

    def results(job_ids):
        return [client.wait(job_id, PROGRAM_TIMEOUT) for job_id in job_ids]

    monkeypatch.setenv("PGQ_DSN", database)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "app.py").write_text(APPLICATION)
    old, new = VERSIONS.values()
    job_ids = [
        int(run(installation(package).python, "-c", PRODUCER, dsn=database, cwd=tmp_path).out)
        for package in VERSIONS
    ]

    with ExitStack() as new_worker:
        with until_ctrl_c(shlex.join([str(program(PREVIOUS_PACKAGE)), *WORKER]), tmp_path / "old"):
            command = shlex.join([str(program(MAIN)), *WORKER])
            new_worker.enter_context(until_ctrl_c(command, tmp_path / "new"))
            wait_until(lambda: all(map(has_steps, job_ids)), PROGRAM_TIMEOUT, message="both steps")
        orders = {client.get_steps(job_id)[0].value: job_id for job_id in job_ids}
        assert results(finish(PREVIOUS_PACKAGE)) == [["02.01.", old, new], new]

    # The application is rolled back.
    job_ids = finish(MAIN)
    pgq(PREVIOUS_PACKAGE, database, *WORKER, "--until-idle", cwd=tmp_path)
    assert results(job_ids) == [["02.01.", new, old], old]
    assert [job for job in client.list_jobs() if job.state != "done"] == []


@pytest.mark.lab
@pytest.mark.fresh
def test_commands(database, conn):
    def output(command):
        return json.loads(pgq(PREVIOUS_PACKAGE, database, *command.split(), "--json").out)

    before = catalog.read(conn)
    assert f"is at {NEWEST}: nothing to do" in pgq(PREVIOUS_PACKAGE, database, "migrate").out
    assert catalog.read(conn) == before
    assert output("doctor") == []

    for command in ("create q", "enqueue q 7", "dead-letter 1"):
        output(command)
    assert [(one["queue"], one["dead"]) for one in output("stats")] == [("q", 1)]
    assert len(output("redrive --queue q")) == 1
    assert output("job 1").items() >= {"state": "ready", "payload": 7}.items()


def test_dashboard(client, database):
    ready, dead = (one.job_id for one in client.enqueue_many("q", ["first", "second"]))
    client.dead_letter_job(dead, "out of stock")
    client.schedule("nightly", "q", cron="@yearly")
    client.report_worker("mailer", ["q"])
    expected = {
        "/": "name=q",
        "/queue?name=q": "Pause",
        "/jobs": f"/jobs/{ready}",
        f"/jobs/{dead}": "out of stock",
        "/dead": "out of stock",
        "/schedules": "nightly",
        "/workers": "mailer",
    }
    with (
        running(program(PREVIOUS_PACKAGE), "web", "--port=0", PGQ_DSN=database) as url,
        logged_in(url) as http,
    ):
        for path, text in expected.items():
            assert text in http.get(path).raise_for_status().text, path


@pytest.mark.parametrize("release", [SCHEMAS[PREVIOUS_PACKAGE]])
def test_an_export_goes_to_the_current_release_and_back(server, old_database, database, release):
    def copied(export, package, dsn):
        command = cli.pgq if package == MAIN else partial(pgq, package)
        command(dsn, "import", "-", text=export)
        return command(dsn, "export").out

    def records(export):
        _, *found, _ = map(json.loads, export.splitlines())
        # An import dates no queue in the future, and since 0013 ignores retry_limit_given.
        return [one | {"created_at": None, "retry_limit_given": None} for one in found]

    sample = (FOLDER / VERSIONS[PREVIOUS_PACKAGE] / "export.jsonl").read_text("utf-8")
    first = copied(sample, PREVIOUS_PACKAGE, old_database)
    current = copied(first, MAIN, database)
    with server.database(server.template_of(release)) as name:
        back = copied(current, PREVIOUS_PACKAGE, server.dsn(name, server.owner))

    assert len(records(first)) == len(records(sample))
    assert records(first) == records(current) == records(back)


def test_an_older_package_is_refused(database):
    older = list(SCHEMAS)[-2]
    with Client(database) as client:
        assert client.min_client_version() == VERSIONS[PREVIOUS_PACKAGE]

    error = pgq(older, database, "queues", fails=True).err

    assert f"{NEWEST} needs pgq_sql {VERSIONS[PREVIOUS_PACKAGE]}" in error
    assert "Upgrade the package" in error
