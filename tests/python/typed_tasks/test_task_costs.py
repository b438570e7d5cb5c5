"""Tasks declare named limits, and give their jobs a cost."""

import asyncio
from datetime import timedelta

import pytest

from pgq_sql import AsyncClient, Client, InvalidArgument
from pgq_sql.tasks import Failure, Limit, Tasks
from pgq_sql.testing import drain

HOUR = timedelta(hours=1)


def noop() -> None:
    pass


def alert(failure: Failure) -> None:
    pass


@pytest.fixture
def tasks(client):
    tasks = Tasks(client)
    tasks.queue("default", limits=[tasks.limit("a", 100, HOUR), "b"], max_attempts=1)
    tasks.limit("b", 100, HOUR)
    tasks.create_queues()
    return tasks


def headers(conn, table="jobs"):
    return [row[0] for row in conn.execute(f"select headers from pgq_sql.{table} order by job_id")]


def costs(conn):
    return [one.get("cost") for one in headers(conn)]


def test_a_cost_adds_to_the_other_headers_and_costs(tasks, conn):
    task = tasks.task(cost={"a": 2, "b": 3}, headers={"x": 1})(noop)
    task.using(cost={Limit("b", 100, HOUR): 0}, headers={"y": 2}).using(cost=None).enqueue()
    task.enqueue()
    assert headers(conn) == [
        {"task": "noop", "x": 1, "y": 2, "cost": {"a": 2, "b": 0}},
        {"task": "noop", "x": 1, "cost": {"a": 2, "b": 3}},
    ]


def test_each_call_of_a_batch_or_a_tree_has_its_own(tasks, conn):
    task = tasks.task(noop)
    calls = [task.using(cost={"a": 5}).prepare(), task.prepare()]
    task.using(cost={"b": 7}).enqueue_many(calls)
    task.using(cost={"b": 9}, children=calls).enqueue()
    assert costs(conn) == [{"a": 5, "b": 7}, {"b": 7}, {"b": 9}, {"a": 5}, None]


def test_follow_ups_and_the_jobs_of_a_job_do_not_inherit_it(tasks, client):
    plain = tasks.task(noop)

    @tasks.task(cost={"a": 50}, on_failure=tasks.task(alert).using(cost={"b": 4}))
    def fail() -> None:
        plain.enqueue()
        raise ValueError

    fail.enqueue()
    found = {
        run.job.headers["task"]: run.job.headers.get("cost") for run in drain(client, tasks).runs
    }
    assert found == {"fail": {"a": 50}, "noop": None, "alert": {"b": 4}}
    assert [one.used for one in client.limits()] == [52, 6]


def test_a_schedule_has_the_cost_of_its_call(tasks, client, conn):
    tasks.schedule(tasks.task(noop).using(cost={"a": 5}).prepare(), cron="0 0 29 2 *")
    tasks.worker().run(until_idle=True)
    client.run_schedule("noop")
    assert costs(conn) == [{"a": 5}]


def test_the_enqueue_rejects_a_misspelt_limit(tasks):
    with pytest.raises(InvalidArgument):
        tasks.task(noop).using(cost={"typo": 1}).enqueue()


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"cost": 5}, TypeError),
        ({"cost": {1: 5}}, TypeError),
        ({"cost": {"a": 1.5}}, TypeError),
        ({"cost": {"a": True}}, TypeError),
        ({"cost": {"a": -1}}, InvalidArgument),
        ({"cost": {"a": 10**15 + 1}}, InvalidArgument),
        ({"cost": {"a": 1, Limit("a", 1, HOUR): 2}}, InvalidArgument),
        ({"cost": {"a": 1}, "headers": {"cost": {}}}, InvalidArgument),
    ],
)
def test_a_bad_cost_fails_at_once(options, error):
    with pytest.raises(error, match=r"cost|limit"):
        Tasks(Client()).task(noop).using(**options)


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ((None, 1, HOUR), TypeError),
        (("a b", 1, HOUR), InvalidArgument),
        (("a\n", 1, HOUR), InvalidArgument),
        (("a", 0, HOUR), InvalidArgument),
        (("a", 1e3, HOUR), TypeError),
        (("a", 1, 60), TypeError),
        (("a", 1, timedelta(0)), InvalidArgument),
    ],
)
def test_a_bad_limit_fails_at_once(arguments, error):
    with pytest.raises(error, match="limit"):
        Tasks(Client()).limit(*arguments)


def test_declarations_must_agree():
    tasks = Tasks(Client())
    limit = tasks.limit("a", 1, HOUR)
    assert tasks.limit("a", 1, HOUR) == limit
    tasks.queue("q", limits=[limit, "b"])
    tasks.queue("q", limits=iter(["b", "a"]))
    with pytest.raises(InvalidArgument, match="limit a is already declared"):
        tasks.limit("a", 2, HOUR)
    with pytest.raises(InvalidArgument, match="limit a is already declared"):
        tasks.queue("other", limits=[Limit("a", 2, HOUR)])
    for bad in ("a", limit, [1]):
        with pytest.raises(TypeError, match="limit"):
            tasks.queue("other", limits=bad)


def test_create_queues_changes_no_limit(client, database):
    async def create():
        async with AsyncClient(database) as own:
            tasks = Tasks(own)
            tasks.queue("new", limits=[tasks.limit("a", 1, HOUR), Limit("b", 2, HOUR)])
            return await tasks.async_create_queues()

    client.create_limit("a", 9, HOUR)
    assert asyncio.run(create()) == ["new"]
    assert [(one.amount, one.queues) for one in client.limits()] == [(9, ["new"]), (2, ["new"])]
