"""A worker does not serve a queue that lacks a rate or a named limit that its tasks declare."""

import asyncio
import logging
from datetime import timedelta

import pytest
from psycopg.conninfo import make_conninfo

from pgq_sql import UNLIMITED, AsyncClient, Client, InvalidState, NotAllowed
from pgq_sql.tasks import Tasks
from pgq_sql.worker._services._declared_limits import DeclaredLimits
from support.postgres.servers import wait_until
from support.worker.workers import messages, running, set_timings

HOUR = timedelta(hours=1)
OFTEN = timedelta(milliseconds=50)
DECLARATIONS = {
    "rate_limit": {"rate_limit": 5, "rate_interval": HOUR},
    "group_rate_limit": {"group_rate_limit": 5, "group_rate_interval": HOUR},
    "limit api": {"limits": ["api"]},
}


def noop() -> None:
    pass


def application(client, settings):
    tasks = Tasks(client)
    tasks.limit("api", 5, HOUR)
    tasks.queue("provider", **settings)
    tasks.task("call", queue="provider")(noop)
    tasks.task("plain", queue="q")(noop)
    return tasks


def fill(client):
    client.enqueue_many("provider", [{}] * 8, headers=[{"task": "call"}] * 8, group_keys=["a"] * 8)
    client.enqueue("q", {}, headers={"task": "plain"})


def client_as(connection):
    return Client(make_conninfo(connection.info.dsn, password=connection.info.password))


@pytest.fixture
def limited(client, as_role):
    with client_as(as_role("worker")) as own:
        yield own


@pytest.fixture
def checks(monkeypatch):
    """The queues of each check."""
    seen, read = [], DeclaredLimits._read_lacking
    monkeypatch.setattr(
        DeclaredLimits, "_read_lacking", lambda self: seen.append(self.unserved) or read(self)
    )
    return seen


def reported(client):
    return [one.queues for one in client.list_workers()]


@pytest.mark.parametrize("queues", [None, ["*"]], ids=str)
@pytest.mark.parametrize("lacking", DECLARATIONS)
def test_it_serves_the_others_until_the_repair(
    client, limited, caplog, monkeypatch, checks, lacking, queues
):
    set_timings(monkeypatch, first_report=0.01)
    client.create_queue("provider")
    client.create_limit("api", 5, HOUR)
    fill(client)
    tasks = application(limited, DECLARATIONS[lacking])
    with running(worker := tasks.worker(queues, poll_interval=OFTEN, report_interval=OFTEN)):
        wait_until(lambda: worker.report.acked and reported(client) == [["q"]] and len(checks) > 2)
        problem = f"it lacks the declared {lacking}"
        health = worker.health()
        assert (health.live, health.ready, worker.report.claimed) == (True, False, 1)
        assert health.problems == (f"queue provider is not served: {problem}",)
        assert messages(caplog.records, logging.ERROR) == [
            f"queue provider: not served, because {problem}. As a role with the admin capability,"
            " run: pgq migrate MODULE:TASKS"
        ]

        client.alter_queue("provider", **DECLARATIONS[lacking])
        wait_until(lambda: worker.report.acked == 6 and worker.health().ready)
        wait_until(lambda: reported(client) == [queues or ["provider", "q"]])
    assert worker.report.claimed == 6


@pytest.mark.parametrize("queues", [None, ["q", "prov*"]], ids=str)
def test_a_queue_that_is_created_later_is_checked(client, limited, queues):
    tasks = application(limited, DECLARATIONS["rate_limit"])
    with running(worker := tasks.worker(queues, poll_interval=OFTEN)):
        client.enqueue("q", {}, headers={"task": "plain"})
        wait_until(lambda: worker.report.acked == 1)
        assert worker.health().ready == bool(queues)
        client.create_queue("provider")
        fill(client)
        wait_until(lambda: "lacks" in str(worker.health().problems) and worker.report.acked == 2)
    assert worker.report.claimed == 2


def test_until_idle_raises_even_after_create_queues(client, database):
    async def run():
        async with AsyncClient(database) as own:
            await application(own, DECLARATIONS["limit api"]).async_worker().run(until_idle=True)

    client.create_queue("provider")
    fill(client)
    tasks = application(client, DECLARATIONS["rate_limit"])
    tasks.create_queues()
    with pytest.raises(InvalidState, match=r"provider .* lacks the declared rate_limit") as caught:
        tasks.worker().run(until_idle=True)
    assert caught.value.hint.endswith("pgq migrate MODULE:TASKS")
    with pytest.raises(InvalidState, match="lacks the declared limit api"):
        asyncio.run(run())
    assert client.queue_stats("provider").ready + client.queue_stats("provider").waiting == 8
    assert tasks.worker(["q"]).run(until_idle=True).acked == 1


def test_until_idle_ends_without_a_queue_that_it_may_not_create(client, limited, caplog):
    client.enqueue("q", {}, headers={"task": "plain"})
    tasks = application(limited, DECLARATIONS["limit api"])
    assert tasks.worker().run(until_idle=True).acked == 1
    assert "may not create these missing limits: api" in caplog.text


@pytest.mark.parametrize(
    "settings", [{"group_rate_limit": UNLIMITED}, {"rate_limit": None}, {"limits": []}], ids=str
)
def test_these_declare_no_limit(client, checks, settings):
    client.create_queue("provider")
    fill(client)
    assert (application(client, settings).worker().run(until_idle=True).acked, checks) == (9, [])


def test_other_values_are_no_obstacle(client, caplog, checks):
    for name in ("api", "extra"):
        client.create_limit(name, 50, HOUR)
    client.create_queue("provider", rate_limit=50, limits=["api", "extra"])
    fill(client)
    tasks = application(client, {"rate_limit": 5, "limits": ["api"]})
    assert (tasks.worker().run(until_idle=True).acked, len(checks)) == (9, 1)
    assert "differs from its declaration in rate_limit, limits" in caplog.text
    assert "limit api: is 50 per 1:00:00, but declared as 5 per 1:00:00" in caplog.text
    assert [one.amount for one in client.limits()] == [50, 50]


def test_a_limit_that_no_queue_uses_is_reported(client, caplog):
    application(client, {}).worker().run(until_idle=True)
    assert "limit api: holds no job" in caplog.text


@pytest.mark.parametrize("create_queues", [False, True])
def test_a_worker_creates_the_limits_before_the_queues(client, caplog, create_queues):
    tasks = application(client, DECLARATIONS["limit api"])
    tasks.worker(create_queues=create_queues).run(until_idle=True)
    assert [(one.name, one.queues) for one in client.limits()] == [("api", ["provider"])]
    assert messages(caplog.records, logging.WARNING) == []


@pytest.mark.fresh
def test_a_shard_gets_no_limit_that_may_belong_to_another(client, conn):
    conn.execute("select pgq_sql.set_shard(1)")
    application(client, DECLARATIONS["limit api"]).worker(["q"]).run(until_idle=True)
    assert client.limits() == []


def test_a_later_grant_does_not_skip_the_check(client, as_role):
    client.create_queue("provider")
    fill(client)
    with client_as(login := as_role("producer")) as own:
        tasks = application(own, DECLARATIONS["rate_limit"])
        with pytest.raises(NotAllowed):
            tasks.worker().run(until_idle=True)
        with running(worker := tasks.worker(poll_interval=OFTEN)):
            wait_until(lambda: "cannot be read" in str(worker.health().problems))
            client.grant_access(login.info.user, "worker")
            wait_until(lambda: "lacks" in str(worker.health().problems) and worker.report.acked)
    assert worker.report.claimed == 1
