"""Schedules of typed tasks that an application creates while it runs."""

import asyncio
import warnings
from datetime import date, timedelta

import pytest

from pgq_sql import AsyncClient, InvalidArgument
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

DAY = timedelta(days=1)


@pytest.fixture
def tasks(client):
    client.create_queue("feeds")
    return Tasks(client)


@pytest.fixture
def refresh(tasks):
    @tasks.task(queue="feeds", priority=4, max_attempts=7, headers={"team": "a"})
    def refresh(since: date) -> int:
        return since.year

    return refresh


@pytest.mark.parametrize("kind", ["sync", "async"])
def test_the_client_schedules_a_call_with_its_options(client, database, tasks, refresh, kind):
    arguments = ("feed 7", refresh.using(group_key="7").prepare(date(2030, 1, 2)))
    options = {"every": DAY, "priority": 0, "headers": {"user": 7}}

    async def schedule():
        async with AsyncClient(database) as other:
            return await other.schedule(*arguments, **options)

    assert client.schedule(*arguments, **options) if kind == "sync" else asyncio.run(schedule())
    assert not client.schedule(*arguments, **options)
    client.run_schedule("feed 7")

    (run,) = drain(client, tasks, reraise=True).runs
    job = run.job
    assert (run.outcome, job.payload) == ("acked", {"since": "2030-01-02"})
    assert (job.priority, job.max_attempts, job.group_key) == (0, 7, "7")
    assert job.headers.items() >= {"task": "refresh", "team": "a", "user": 7}.items()


@pytest.mark.parametrize(
    ("using", "options", "message"),
    [
        ({}, {"payload": {}}, "a call and a payload cannot be combined"),
        ({}, {"headers": {"task": "other"}}, "the header task is reserved"),
        ({"delay": DAY}, {}, "a schedule does not support delay"),
    ],
)
def test_the_client_rejects_what_it_would_ignore(client, conn, refresh, using, options, message):
    call = refresh.using(**using).prepare(date(2030, 1, 2))

    with pytest.raises(InvalidArgument, match=message):
        client.schedule("feed", call, every=DAY, **options)

    assert conn.execute("select count(*) from pgq_sql.schedules").fetchone() == (0,)


def test_an_error_asks_for_a_prepared_call(client, refresh):
    with pytest.raises(TypeError, match=r"write task\.prepare\("):
        client.schedule("feed", refresh, every=DAY)


def test_a_declaration_warns_until_the_worker_has_ended(tasks, refresh):
    def declare(name):
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            tasks.schedule(refresh.prepare(date(2030, 1, 2)), every=DAY, name=name)
        return [(one.filename, "client.schedule" in str(one.message)) for one in caught]

    while_running = []

    @tasks.task(queue="feeds")
    def subscribe() -> None:
        while_running.append(declare(f"run {len(while_running)}"))

    assert declare("before") == []
    worker = tasks.worker()
    assert declare("before the run") == [(__file__, True)]
    for _ in range(2):
        subscribe.enqueue()
        worker.run(until_idle=True)

    assert while_running == [[(__file__, True)]] * 2
    assert declare("after") == []
