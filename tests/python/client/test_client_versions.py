"""The client, the worker and the CLI on schemas older and newer than the package."""

import asyncio
import json
from contextlib import closing
from datetime import timedelta

import psycopg2
import pytest

from pgq_sql import AsyncClient, AsyncWorker, Client, UnknownOption, VersionMismatch, Worker
from pgq_sql._schema._versions import PACKAGE
from pgq_sql._sql_interface._catalog import OPTIONS
from support.commands.cli import pgq
from support.install.install_methods import NEWEST
from support.install.upgrade import OLDER, oldest_and_previous_in_ci

NEXT = f"{int(NEWEST) + 1:04}"


def simulate_next_release(conn, min_client):
    for name, value in {"schema_version": NEXT, "min_client_version": min_client}.items():
        conn.execute(f"create or replace function pgq_sql.{name}() returns text return '{value}'")
    conn.execute("update pgq_sql.alembic_version set version_num = %s", [NEXT])
    conn.execute("set search_path = pgq_sql; select _finish_release()")


@pytest.fixture
def oldest(server):
    with server.database(server.template_of("0001")) as name:
        yield server.dsn(name, server.owner)


@pytest.fixture
def newer(database, conn):
    simulate_next_release(conn, PACKAGE)
    return database


@pytest.fixture(params=[*oldest_and_previous_in_ci(), NEXT])
def release(request):
    return request.param


@pytest.fixture
def supported(request, release):
    return request.getfixturevalue("newer" if release == NEXT else "old_database")


def test_every_capability_can_check_a_newer_schema(newer, as_role):
    with Client(newer) as client:
        assert client.min_client_version() == PACKAGE
        for capability in ("producer", "worker", "observer", "admin"):
            assert client.check(conn=as_role(capability)) == NEXT


def test_workers_finish_jobs(supported, release):
    seen = []

    async def handle(job):
        seen.append(job.payload)

    async def work():
        async with AsyncClient(supported) as client:
            await client.enqueue("q", 2)
            await AsyncWorker(client, {"q": handle}).run(until_idle=True)

    with Client(supported) as client:
        assert client.check() == release
        client.create_queue("q")
        client.enqueue("q", 1)
        Worker(client, {"q": lambda job: seen.append(job.payload)}).run(until_idle=True)
        asyncio.run(work())
        assert seen == [1, 2]
        assert [job for job in client.list_jobs() if job.state != "done"] == []


def test_commands_succeed(supported):
    for command in ("create q", "enqueue q 1", "queues", "stats", "jobs", "dead", "doctor"):
        pgq(supported, *command.split())


@pytest.mark.parametrize("release", oldest_and_previous_in_ci(OLDER[1:]))
def test_features_of_0002_do_not_need_the_newest_schema(supported):
    with Client(supported) as client:
        client.create_queue("q", max_run_time=timedelta(minutes=1))
        job_id = client.enqueue("q", 1, external_id="x", keep_done=timedelta(minutes=1)).job_id
        Worker(client, {"q": lambda job: job.payload}).run(until_idle=True)
        assert client.get_job_by_external_id("q", "x").job_id == job_id
        assert client.get_job(job_id).state == "done"
    for command in ("workers", f"job {job_id}", "export q"):
        pgq(supported, *command.split())


def test_schema_that_needs_a_newer_package_is_rejected(database, conn):
    simulate_next_release(conn, "0.100.0")  # sorts before 0.2.0 as text
    message, hint = f"{NEXT} needs pgq_sql 0.100.0", "Upgrade the package pgq_sql."
    with Client(database) as client:
        for call in (client.check, lambda: Worker(client, {"q": print}).run(until_idle=True)):
            with pytest.raises(VersionMismatch, match=message) as caught:
                call()
            assert caught.value.hint == hint
    assert message in pgq(database, "queues", fails=True).err
    (finding,) = json.loads(pgq(database, "doctor", "--json", fails=True).out)
    assert (finding["severity"], finding["hint"]) == ("error", hint)


def test_newer_feature_names_the_release_that_it_requires(oldest):
    with Client(oldest) as client, closing(psycopg2.connect(oldest)) as other:
        for name, arguments in [
            ("min_client_version", {}),
            ("raise_epoch", {}),
            ("raise_epoch", {"at_least": 5, "conn": other}),
        ]:
            with pytest.raises(VersionMismatch) as caught:
                getattr(client, name)(**arguments)
            assert str(caught.value) == f"{name}() requires schema release 0002 or later"
            assert "pgq migrate" in caught.value.hint


def test_every_added_option_names_its_release(oldest):
    with Client(oldest) as client:
        client.create_queue("q")
        for name in [*OPTIONS, "misspelled"]:
            with pytest.raises(UnknownOption) as caught:
                client.enqueue("q", options={name: 1})
            release = OPTIONS[name].release if name in OPTIONS else ""
            named = f"requires schema release {release}" in caught.value.hint
            assert named == (name != "misspelled")


def test_queues_are_listed_without_the_options_view(oldest):
    pgq(oldest, "create", "mails")
    assert "mails" in pgq(oldest, "queues").out


def test_raise_epoch(database):
    with Client(database) as client:
        epoch = client.raise_epoch()
        assert client.raise_epoch(epoch + 10) == epoch + 10
        assert client.raise_epoch() > epoch + 10
