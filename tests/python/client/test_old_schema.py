"""On a schema that is older than the package, workers wait and everything else reports an error."""

import asyncio
import logging
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from starlette.testclient import TestClient

from pgq_sql import AsyncClient, AsyncWorker, Client, VersionMismatch, Worker, router
from pgq_sql._schema._install import migrate
from pgq_sql._schema._versions import PACKAGE, SCHEMA_RELEASE
from pgq_sql.testing import drain
from pgq_sql.web import create_app
from pgq_sql.worker._runtime._outage import Outage
from support.commands.cli import pgq, pgq_json
from support.install.install_methods import NEWEST
from support.install.upgrade import OLDER, PREVIOUS
from support.postgres.servers import wait_until
from support.worker.workers import WAIT_TIMEOUT, Record, messages, running, set_timings

oldest_and_previous = pytest.mark.parametrize("release", [OLDER[0], PREVIOUS])


def message(release):
    return f"is at {release}, but pgq_sql {PACKAGE} needs {NEWEST}"


@pytest.fixture
def old(old_database):
    """A client of an old schema, whose queue "q" has a job."""
    with psycopg.connect(old_database) as conn:
        conn.execute("select pgq_sql.create_queue('q'); select pgq_sql.enqueue('q', '1')")
    with Client(old_database) as client:
        yield client


def wait_until_waiting(worker, release):
    wait_until(lambda: message(release) in str(worker.health().problems), WAIT_TIMEOUT)
    health = worker.health()
    assert (health.live, health.ready) == (True, False)
    assert "waiting for a migration" in health.problems[0]


def test_the_package_needs_its_own_release():
    assert SCHEMA_RELEASE == NEWEST


@oldest_and_previous
def test_check_and_runs_that_must_end_raise_an_error(old, release):
    for call in (
        old.check,
        lambda: Worker(old, {"q": pytest.fail}).run(until_idle=True),
        lambda: drain(old, {"q": pytest.fail}),
    ):
        with pytest.raises(VersionMismatch, match=message(release)) as caught:
            call()
        assert "pgq migrate" in caught.value.hint
        assert f'to="{NEWEST}"' in caught.value.hint
        assert caught.value.hint.startswith("Stop the producers") == (release != PREVIOUS)


@oldest_and_previous
@pytest.mark.usefixtures("old")
def test_commands_print_one_line_and_change_nothing(old_database, release):
    for command in ("stats", "jobs", "job 1", "enqueue q 2", "cancel 1", "export q", "sweep"):
        result = pgq(old_database, *command.split(), fails=True)
        (line,) = result.err.splitlines()
        assert (result.code, result.out, message(release) in line) == (1, "", True), command
    assert message(release) in pgq(old_database, "doctor", "--json", fails=True).out
    pgq(old_database, "migrate")
    assert [job["state"] for job in pgq_json(old_database, "jobs")] == ["ready"]


@oldest_and_previous
@pytest.mark.lab
def test_the_dashboard_asks_for_the_migration(old_database, release):
    with TestClient(create_app(old_database, auth=lambda _: True)) as web:
        for path in ("/", "/jobs", "/workers"):
            page = web.get(path)
            assert (page.status_code, message(release) in page.text) == (503, True), path
        migrate(old_database)
        assert web.get("/").status_code == 200


@oldest_and_previous
def test_a_worker_waits_for_the_migration(old, old_database, release, caplog, monkeypatch):
    set_timings(monkeypatch, max_backoff=0.05)
    caplog.set_level(logging.INFO, "pgq_sql.worker")
    record = Record()
    with running(worker := Worker(old, {"q": record})):
        wait_until_waiting(worker, release)
        assert record.jobs == []
        migrate(old_database)
        record.wait(1)
        wait_until(lambda: worker.health().ready, WAIT_TIMEOUT)
    (warning,) = messages(caplog.records, logging.WARNING)
    assert warning.startswith("waiting for a migration: ")
    assert "the schema has been migrated" in caplog.text


@pytest.mark.parametrize("release", [PREVIOUS])
def test_the_wait_is_logged_again_after_an_outage(old, caplog):
    outage = Outage(logging.getLogger("pgq_sql.worker"))
    with pytest.raises(VersionMismatch) as caught:
        old.check()
    for error in (caught.value, psycopg.OperationalError("down"), caught.value, caught.value):
        outage.failed("worker", error)
    assert [message.partition(":")[0] for message in caplog.messages] == [
        "waiting for a migration",
        "database unavailable, retrying",
        "waiting for a migration",
    ]


@pytest.mark.parametrize("release", [PREVIOUS])
@pytest.mark.usefixtures("old")
def test_a_waiting_async_worker_can_be_stopped(old_database, release):
    async def handle(job):
        pytest.fail("the job must wait for the migration")

    worker = AsyncWorker(client := AsyncClient(old_database), {"q": handle})

    async def run():
        async with client:
            return await worker.run()

    with ThreadPoolExecutor(1) as executor:
        report = executor.submit(asyncio.run, run())
        try:
            wait_until_waiting(worker, release)
        finally:
            worker.stop()
        assert report.result(WAIT_TIMEOUT).claimed == 0


def test_a_worker_does_not_wait_for_an_installation(empty_database):
    with Client(empty_database) as client, pytest.raises(VersionMismatch) as caught:
        Worker(client, {"q": print}).run()
    assert "pgq migrate" in caught.value.hint


@pytest.mark.lab
def test_a_router_is_upgraded_after_its_shards(cluster, connect):
    cluster.place("q", 1)
    old_router = (
        f"create or replace function pgq_sql.schema_version() returns text return '{PREVIOUS}'"
    )
    connect(cluster.dsn).execute(old_router)
    migrate(cluster.shards[2], to=PREVIOUS, downgrade=True)
    record = Record()
    with Client(cluster.dsn) as client:
        client.enqueue("q")
        with pytest.raises(VersionMismatch, match=message(PREVIOUS)):
            Worker(client, {"q": record}, find_shard=True).run(until_idle=True)
        with running(worker := Worker(client, {"q": record}, find_shard=True)):
            wait_until_waiting(worker, PREVIOUS)
            for command in ("stats", "router place x 0", "router move q 0", "router upgrade"):
                assert message(PREVIOUS) in pgq(cluster.dsn, *command.split(), fails=True).err
            releases = [shard.schema_version for shard in router.shards(cluster.dsn)]
            assert releases == [NEWEST, NEWEST, PREVIOUS]

            migrate(cluster.shards[2])
            router.upgrade(cluster.dsn)
            record.wait(1)
