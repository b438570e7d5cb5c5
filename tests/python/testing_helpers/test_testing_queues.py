"""`queues=` chooses the queues of a drain."""

import asyncio

import pytest

from pgq_sql import AsyncClient, InvalidArgument
from pgq_sql.tasks import Tasks
from pgq_sql.testing import async_drain, drain


def queues_of(drained):
    return sorted(run.job.queue for run in drained.runs)


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(
    ("queues", "expected"), [(None, ["q"]), (["urgent"], ["urgent"]), (["*"], ["q", "urgent"])]
)
def test_tasks(client, database, is_async, queues, expected):
    tasks = Tasks(client)
    send = tasks.task("send", queue="q")(lambda: None)
    client.create_queue("urgent")
    send.enqueue()
    send.using(queue="urgent").enqueue()

    async def in_loop():
        async with AsyncClient(database) as own:
            return await async_drain(own, tasks, queues=queues)

    drained = asyncio.run(in_loop()) if is_async else drain(client, tasks, queues=queues)
    assert queues_of(drained) == expected


def test_plain_handlers(client):
    handlers = {"q": repr, "t.*": repr}
    for queue in ("q", "t.a", "t.b"):
        client.create_queue(queue)
        client.enqueue(queue)

    with pytest.raises(InvalidArgument, match="queue other has no handler"):
        drain(client, handlers, queues=["other"])
    with pytest.raises(TypeError, match="a list of names"):
        drain(client, handlers, queues="q")
    assert queues_of(drain(client, handlers, queues=["t.a"])) == ["t.a"]
    assert queues_of(drain(client, handlers, queues=["*"])) == ["q", "t.b"]
