"""A worker of tasks creates the queues that they name, or serves the others until they exist."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest
from psycopg.conninfo import make_conninfo

from pgq_sql import AsyncClient, Client, InvalidArgument, QueueNotFound
from pgq_sql.celery import App
from pgq_sql.tasks import Failure, Tasks
from support.postgres.servers import wait_until
from support.worker.workers import running

YEARLY = "0 0 29 2 *"
NAMED = {"q", "mail", "mail.dead", "alerts", "ticks"}


def noop() -> None:
    pass


def alert(failure: Failure) -> None:
    pass


def application(client):
    tasks = Tasks(client)
    on_failure = tasks.task(queue="alerts")(alert)
    tasks.task("send", queue="mail", on_failure=on_failure)(noop)
    tasks.queue("mail", max_attempts=3, dead_letter_queue="mail.dead")
    plain = tasks.task("plain", queue="q")(noop)
    tasks.schedule(plain.prepare(), name="early", cron=YEARLY)
    tasks.schedule(plain.using(queue="ticks").prepare(), name="late", cron=YEARLY)
    return tasks


def attempts(conn):
    return dict(conn.execute("select queue, max_attempts from pgq_sql.queues"))


def schedules(conn):
    return {name for (name,) in conn.execute("select name from pgq_sql.schedules")}


@pytest.fixture
def limited(client, as_role):
    info = as_role("producer", "worker").info
    with Client(make_conninfo(info.dsn, password=info.password)) as own:
        yield own


def test_concurrent_workers_create_the_queues_with_their_settings(client, conn):
    workers = [application(client).worker() for _ in range(4)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda worker: worker.run(until_idle=True), workers))
    assert attempts(conn) == dict.fromkeys(NAMED, 25) | {"mail": 3}
    assert schedules(conn) == {"early", "late"}


def test_an_async_worker_creates_them(database, conn):
    async def run():
        async with AsyncClient(database) as own:
            await application(own).async_worker(["mail"]).run(until_idle=True)

    asyncio.run(run())
    assert set(attempts(conn)) == NAMED


def test_the_queues_of_the_celery_adapter_are_created(client, conn):
    tasks = Tasks(client)
    App(tasks, queues=["bulk"]).task(noop)
    tasks.worker().run(until_idle=True)
    assert set(attempts(conn)) >= {"bulk", "default"}


def test_a_misspelt_queue_is_not_created(client, conn):
    with pytest.raises(QueueNotFound) as caught:
        application(client).worker(["mial"]).run(until_idle=True)
    assert "mial" in caught.value.detail
    assert set(attempts(conn)) == NAMED


def test_an_invalid_declaration_names_its_queue(client):
    tasks = application(client)
    tasks.queue("ticks", max_attempts=0)
    with pytest.raises(InvalidArgument, match="queue ticks: max_attempts"):
        tasks.worker().run(until_idle=True)


def test_without_admin_it_serves_the_others_and_takes_up_the_rest(client, limited, conn, caplog):
    tasks = application(limited)
    worker = tasks.worker(poll_interval=timedelta(milliseconds=50))
    with running(worker):
        tasks._tasks["plain"].enqueue()
        wait_until(lambda: worker.report.acked == 1)
        assert (set(attempts(conn)), schedules(conn)) == ({"q"}, {"early"})
        (message,) = [one for one in caplog.messages if "may not create" in one]
        assert all(name in message for name in NAMED - {"q"})
        assert message.endswith("run: pgq migrate MODULE:TASKS")

        application(client).create_queues()
        tasks._tasks["send"].enqueue()
        wait_until(lambda: worker.report.acked == 2 and schedules(conn) == {"early", "late"})
        wait_until(lambda: worker.health().ready)


def test_until_idle_without_admin_runs_the_jobs_that_exist(limited):
    tasks = application(limited)
    tasks._tasks["plain"].enqueue()
    assert tasks.worker().run(until_idle=True).acked == 1


@pytest.mark.fresh
def test_a_shard_gets_no_queue_that_may_belong_to_another(client, conn):
    conn.execute("select pgq_sql.set_shard(1)")
    application(client).worker(["q"]).run(until_idle=True)
    assert (set(attempts(conn)), schedules(conn)) == ({"q"}, {"early"})


@pytest.mark.fresh
def test_a_schedule_that_now_names_a_queue_of_another_shard_stops_on_this_one(client, conn):
    conn.execute("select pgq_sql.set_shard(1)")
    before = Tasks(client)
    before.schedule(before.task("plain", queue="q")(noop).prepare(), name="late", cron=YEARLY)
    before.worker(["q"]).run(until_idle=True)

    application(client).worker(["q"]).run(until_idle=True)
    assert [one.name for one in client.list_schedules() if one.dormant_since] == ["late"]
