"""The client, the worker and the CLI on a schema that is newer than the package."""

import asyncio
import json

import pytest

from pgq_sql import AsyncClient, AsyncWorker, Client, VersionMismatch, Worker
from pgq_sql._schema._versions import PACKAGE
from support.commands.cli import pgq
from support.install.install_methods import NEWEST

pytestmark = pytest.mark.fresh

NEXT = f"{int(NEWEST) + 1:04}"


def simulate_next_release(conn, min_client):
    for name, value in {"schema_version": NEXT, "min_client_version": min_client}.items():
        conn.execute(f"create or replace function pgq_sql.{name}() returns text return '{value}'")
    conn.execute("update pgq_sql.alembic_version set version_num = %s", [NEXT])
    conn.execute("set search_path = pgq_sql; select _finish_release()")


@pytest.fixture
def newer(database, conn):
    simulate_next_release(conn, PACKAGE)
    return database


def test_every_capability_can_check_a_newer_schema(newer, as_role):
    with Client(newer) as client:
        assert client.min_client_version() == PACKAGE
        for capability in ("producer", "worker", "observer", "admin"):
            assert client.check(conn=as_role(capability)) == NEXT


def test_workers_finish_jobs(newer):
    seen = []

    async def handle(job):
        seen.append(job.payload)

    async def work():
        async with AsyncClient(newer) as client:
            await client.enqueue("q", 2)
            await AsyncWorker(client, {"q": handle}).run(until_idle=True)

    with Client(newer) as client:
        assert client.check() == NEXT
        client.create_queue("q")
        client.enqueue("q", 1)
        Worker(client, {"q": lambda job: seen.append(job.payload)}).run(until_idle=True)
        asyncio.run(work())
        assert seen == [1, 2]
        assert [job for job in client.list_jobs() if job.state != "done"] == []


def test_commands_succeed(newer):
    for command in ("create q", "enqueue q 1", "queues", "stats", "jobs", "dead", "doctor"):
        pgq(newer, *command.split())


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


def test_raise_epoch(database):
    with Client(database) as client:
        epoch = client.raise_epoch()
        assert client.raise_epoch(epoch + 10) == epoch + 10
        assert client.raise_epoch() > epoch + 10
