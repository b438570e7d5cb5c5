"""The helpers that skip delays also skip the rate limits of queues and groups, and named limits."""

import asyncio
from contextlib import nullcontext
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import UNLIMITED, AsyncClient, Client, JobFailed
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import Stalled, async_drain, drain, drain_on_wait, eager
from support.integrations.grants import granted_template

HOUR = timedelta(hours=1)
QUEUE = {"rate_limit": 2, "rate_interval": HOUR}
GROUP = {"group_rate_limit": 2, "group_rate_interval": HOUR}
RATES = {
    "queue": QUEUE,
    "group": GROUP,
    "parallel group": GROUP | {"group_limit": UNLIMITED},
    "both": QUEUE | GROUP,
    "one group": {},
    "named": {"limits": ["api"]},
}
ATTEMPTS = [1, 2, 3, 4, 5]


@pytest.fixture(scope="module")
def granted(server, template):
    with granted_template(server, template, "admin", "worker") as granted:
        yield granted


@pytest.fixture
def database(clone, granted):
    with clone(granted.template) as dsn:
        yield dsn


@pytest.fixture(autouse=True, params=RATES)
def limited(request, client):
    client.create_limit("api", 2, HOUR)
    client.alter_queue("q", max_attempts=5, retry_delay=HOUR, **RATES[request.param])
    if request.param == "one group":
        client.set_group_limits("q", "a", rate_limit=2, rate_interval=HOUR)


def fail(_job):
    raise ConnectionError


def attempts(runs):
    return [run.job.attempt for run in runs]


@pytest.mark.parametrize("in_transaction", [False, True])
def test_a_job_uses_all_its_attempts(client, connect, in_transaction):
    conn = connect(autocommit=False) if in_transaction else None
    client.enqueue("q", group_key="a", conn=conn)
    drained = drain(client, {"q": fail}, with_scheduled=True, conn=conn)
    assert (attempts(drained.runs), drained.dead) == (ATTEMPTS, 1)


def test_the_async_drain(client, database):
    async def handle(job):
        fail(job)

    async def run():
        async with AsyncClient(database) as async_client:
            return await async_drain(async_client, {"q": handle}, with_scheduled=True)

    client.enqueue("q", group_key="a")
    assert attempts(asyncio.run(run()).runs) == ATTEMPTS


def test_a_backlog_stops_only_a_plain_drain(client):
    client.enqueue_many("q", list(range(9)), group_keys=["a"] * 9)
    handlers = {"q": lambda _: None}
    assert drain(client, handlers).acked == 2
    runs = drain(client, handlers, with_scheduled=True).runs
    assert [run.job.payload for run in runs] == list(range(2, 9))
    client.enqueue_many("q", [0, 1], group_keys=["a"] * 2)
    assert drain(client, handlers).acked == 1, "the limit is unchanged"


def test_sleeps_are_skipped_and_a_wait_is_not(client):
    def handle(job):
        for name in "abc":
            job.sleep(name, HOUR)
        job.wait_for("approved")

    job_id = client.enqueue("q", group_key="a").job_id
    drained = drain(client, {"q": handle}, with_scheduled=True)
    assert [run.wait for run in drained.runs] == ["a", "b", "c", "approved"]
    assert drained.waits == {job_id: "approved"}


def test_a_job_continues_after_a_signal_during_the_drain(client):
    def handle(job):
        job.sleep("first", HOUR)
        job.wait_for("approved")

    job_id = client.enqueue("q", group_key="a").job_id
    client.create_queue("signals")
    client.enqueue("signals", delay=2 * HOUR)
    handlers = {"q": handle, "signals": lambda _: client.signal(job_id, "approved") and None}
    assert drain(client, handlers, with_scheduled=True, reraise=True).acked == 2


def test_a_wait_for_the_result(client):
    job_id = client.enqueue("q", group_key="a", keep_done=HOUR).job_id
    with drain_on_wait(client, {"q": fail}, with_scheduled=True) as runs, pytest.raises(JobFailed):
        client.wait(job_id)
    assert attempts(runs) == ATTEMPTS


@pytest.mark.parametrize("with_scheduled", [False, True])
def test_eager_mode(client, with_scheduled):
    tasks, seen = Tasks(client), []

    @tasks.task(queue="q", keep_done=HOUR)
    def deliver() -> None:
        seen.append(current_job().attempt)
        raise ConnectionError

    with eager(with_scheduled=with_scheduled):
        job = deliver.using(group_key="a").enqueue()
        assert seen == (ATTEMPTS if with_scheduled else [1])
        with pytest.raises(JobFailed):
            job.result()
    assert seen == ATTEMPTS


@pytest.mark.parametrize("in_transaction", [False, True])
def test_another_role_is_told_of_the_limit(client, database, granted, in_transaction):
    dsn = granted.dsn(database)
    client.enqueue("q", group_key="a")
    with (
        Client(dsn) as other,
        psycopg.connect(dsn) if in_transaction else nullcontext() as conn,
        pytest.raises(Stalled, match=r"limit.* of 2"),
    ):
        drain(other, {"q": fail}, with_scheduled=True, conn=conn)


@pytest.mark.parametrize(("duration", "expected"), [(HOUR, ATTEMPTS), (None, [])])
def test_a_queue_is_resumed_only_if_its_pause_has_an_end(client, duration, expected):
    client.enqueue("q", 1, group_key="a", delay=HOUR)
    client.pause_queue("q", duration=duration)
    assert attempts(drain(client, {"q": fail}, with_scheduled=True).runs) == expected
