"""A test does not reach the application's database. "Production" is a second scratch database."""

import asyncio
import json
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from functools import partial

import psycopg
import pytest
from psycopg_pool import ConnectionPool

from pgq_sql import AsyncClient, Client, InvalidState
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain, enqueued
from support.fixtures import no_session_left

pytest_plugins = ["pytester"]

APP = """
from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks

client, other, other_async = Client(), Client(), AsyncClient()
tasks = Tasks(client)

@tasks.task
def enqueue_in_child() -> None:
    client.enqueue("default", "from a child")
"""

TESTS = """
import asyncio, os, subprocess, sys
from concurrent.futures import ThreadPoolExecutor

import psycopg, pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client, InvalidState, Worker
from pgq_sql._schema._install import migrate
from pgq_sql.tasks import Tasks
from pgq_sql.testing import enqueued
from shop import client, enqueue_in_child, other, other_async, tasks

PRODUCTION = os.environ["PGQ_DSN"]
REFUSAL = "must not use the database in PGQ_DSN"
other.schema_version()  # leaves an idle connection

def set_variables(monkeypatch, dsn):
    for key, value in conninfo_to_dict(dsn).items():
        monkeypatch.setenv("PGDATABASE" if key == "dbname" else f"PG{key.upper()}", value)

def refused():
    return pytest.raises(InvalidState, match=REFUSAL)

@pytest.fixture(scope="session")
def pgq_migrate(pgq_migrate):
    def install(dsn):
        with Client() as forgotten, refused():
            forgotten.enqueue("default")
        pgq_migrate(dsn)
    return install

@pytest.fixture
def bound(pgq_client):
    with tasks.bind(pgq_client):
        tasks.create_queues()
        yield pgq_client

def test_the_client_of_the_tasks_is_redirected(bound):
    client.enqueue("default", 1)
    client.change_jobs("cancel", {"queue": "default", "dedup_key": "reminder"})
    assert [job.payload for job in enqueued(bound, "default")] == [1]

def test_other_clients_raise(bound):
    with refused():
        other.enqueue("default")
    with ThreadPoolExecutor() as pool, refused():
        pool.submit(other.enqueue, "default").result()
    with refused():
        asyncio.run(other_async.enqueue("default"))
    unbound = Tasks(other_async)
    with refused():
        unbound.get_client().enqueue("default")
    with refused():
        Worker(other, {"default": print}).run(until_idle=True)
    with refused():
        migrate()

def test_tasks_without_bind_raise(pgq_database):
    with refused():
        enqueue_in_child.enqueue()

@pytest.mark.parametrize("dsn", [None, "", "application_name=shop"])
def test_the_variables_of_libpq(bound, pgq_database, monkeypatch, dsn):
    monkeypatch.delenv("PGQ_DSN")
    set_variables(monkeypatch, PRODUCTION)
    with Client(dsn) as late:
        with refused():
            late.enqueue("default")
        set_variables(monkeypatch, pgq_database)
        assert late.enqueue("default").job_id == 1

def test_the_environment_can_name_the_test_database(bound, pgq_database, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", pgq_database)
    with Client() as new:
        assert new.enqueue("default").job_id == 1
    with refused():
        other.enqueue("default")

def test_explicit_addresses_work(bound, pgq_database):
    with Client(PRODUCTION) as explicit:
        assert len(enqueued(explicit, "default")) == 1
    with psycopg.connect(pgq_database) as conn:
        assert other.enqueue("default", conn=conn).job_id == 1

def test_a_command(bound, pgq_database):
    command = [sys.executable, "-m", "pgq_sql", "enqueue", "default", "1"]
    assert REFUSAL in subprocess.run(command, capture_output=True, text=True).stderr
    subprocess.run([*command, "--dsn", pgq_database], check=True)

def test_a_child_process(bound):
    job_id = enqueue_in_child.using(max_attempts=1).enqueue().job_id
    tasks.worker(processes=1).run(until_idle=True)
    assert REFUSAL in bound.get_job(job_id).last_error

def test_a_later_test_without_the_fixtures_is_not_checked():
    with client, other:
        assert len(enqueued(client, "default")) == len(enqueued(other, "default")) == 1
"""


@pytest.fixture
def production(server, template):
    with server.database(template) as name:
        dsn = server.dsn(name, server.owner)
        with Client(dsn) as client:
            client.create_queue("default")
        yield dsn
        no_session_left(server, name)


@pytest.fixture
def bound(client):
    client.create_queue("default")
    return client


def payloads(dsn):
    with psycopg.connect(dsn) as conn:
        return [one for (one,) in conn.execute("select payload from pgq_sql.jobs order by job_id")]


def test_tests_with_the_plugin_leave_production_unchanged(
    pytester, server, production, monkeypatch
):
    with Client(production) as client:
        client.enqueue("default", "real", dedup_key="reminder")
    pytester.makepyfile(shop=APP, test_shop=TESTS)
    monkeypatch.setenv("PGQ_DSN", production)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)

    result = pytester.runpytest_subprocess("-p", "pgq_sql", f"--pgq-dsn={server.dsn()}")

    result.assert_outcomes(passed=11)
    assert payloads(production) == ["real"]


def test_bind_redirects_both_clients_in_every_thread_until_it_ends(production, bound, database):
    async def enqueue(payload):
        async with async_client:
            await async_client.enqueue("default", payload)

    async_client = AsyncClient(production)
    with Client(production) as own, ThreadPoolExecutor() as pool:
        with Tasks(own, async_client).bind(bound):
            pool.submit(own.enqueue, "default", "thread").result()
            asyncio.run(enqueue("coroutine"))
        own.enqueue("default", "sync")
        asyncio.run(enqueue("async"))

    assert payloads(database) == ["thread", "coroutine"]
    assert payloads(production) == ["sync", "async"]


def test_a_redirected_client_keeps_its_codec_and_closes_only_itself(production, bound, database):
    own = Client(production, schema="other", dumps=partial(json.dumps, default=str))
    with Tasks(own).bind(bound):
        with own:
            own.enqueue("default", Decimal("1.5"))
        bound.enqueue("default", "open")

    assert (payloads(database), own.schema) == (["1.5", "open"], "other")


def test_other_tasks_with_the_same_client_follow_it(production, bound, database):
    with Client(production) as own:
        send = Tasks(own).task("send")(lambda n: n)
        asyncio.run(send.async_enqueue(1))
        with Tasks(own).bind(bound):
            asyncio.run(send.async_enqueue(2))
        asyncio.run(send.async_enqueue(3))

    assert (payloads(database), payloads(production)) == ([{"n": 2}], [{"n": 1}, {"n": 3}])


def test_a_client_that_cannot_be_redirected_raises(production, database):
    own = AsyncClient(production)
    with (
        ConnectionPool(database, min_size=1, open=True) as pool,
        Tasks(own).bind(Client(pool)),
        pytest.raises(InvalidState, match="no client of this kind"),
    ):
        asyncio.run(own.enqueue("default"))


def test_drain_redirects_the_client_into_the_transaction_of_the_test(production, bound, database):
    with Client(production) as own, psycopg.connect(database) as conn:
        tasks = Tasks(own)
        tasks.task("forward")(lambda: own.enqueue("later", "forwarded") and None)
        bound.create_queue("later")
        bound.enqueue("default", {}, headers={"task": "forward"}, conn=conn)

        drain(bound, tasks, conn=conn, reraise=True)

        assert len(enqueued(bound, "later", conn=conn)) == 1
        conn.rollback()

    assert payloads(database) == payloads(production) == []


def test_bind_redirects_the_client_of_django(pytester, production, bound, database):
    program = f"""
        import django
        from django.conf import settings
        from psycopg.conninfo import conninfo_to_dict

        options = conninfo_to_dict({production!r})
        entry = dict(ENGINE="django.db.backends.postgresql", NAME=options.pop("dbname"))
        settings.configure(
            INSTALLED_APPS=["pgq_sql.django"], DATABASES=dict(default=dict(entry, OPTIONS=options))
        )
        django.setup()

        from pgq_sql import Client
        from pgq_sql.django import client, tasks

        with Client({database!r}) as bound, tasks.bind(bound):
            client.enqueue("default", "bound")
        client.enqueue("default", "real")
    """
    assert pytester.runpython(pytester.makepyfile(program)).ret == 0
    assert (payloads(database), payloads(production)) == (["bound"], ["real"])
