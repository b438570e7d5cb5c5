"""What users are told when a queue and its follow-up queue are on different shards."""

import pytest

from pgq_sql import Client, QueueNotFound
from pgq_sql.tasks import Tasks
from support.commands.cli import pgq

HOOK = {"on_failure": {"queue": "refunds"}}


@pytest.fixture
def front(cluster):
    with Client(cluster.dsn) as client:
        yield client


@pytest.mark.parametrize(("home", "other"), [(0, 1), (1, 0), (1, 2)])
def test_the_router_names_both_shards(cluster, front, home, other):
    cluster.place("orders", home)
    cluster.place("refunds", other)
    front.subscribe(pattern="t", queue="orders")
    for call in (
        lambda: front.enqueue("orders", options=HOOK),
        lambda: front.enqueue_many("orders", [1, 2], options=HOOK),
        lambda: front.enqueue_many("orders", [1], options={"items": [{"options": HOOK}]}),
        lambda: front.enqueue_tree({"queue": "orders", "options": HOOK}),
        lambda: front.publish("t", options=HOOK),
        lambda: front.schedule("s", "orders", cron="@daily", options=HOOK),
    ):
        with pytest.raises(QueueNotFound) as raised:
            call()
        expected = f'queue "refunds" is routed to shard {other}, but the call ran on shard {home}'
        assert raised.value.detail.endswith(expected)
        assert "create" not in raised.value.hint.lower()


def test_a_queue_that_is_missing_on_its_own_shard_should_be_created(cluster, front):
    cluster.place("orders", 0)
    assert "pgq create refunds" in pgq(cluster.dsn, "enqueue", "refunds", fails=True).err
    for client in (front, Client(cluster.shards[0])):
        with client, pytest.raises(QueueNotFound) as raised:
            client.enqueue("orders", options=HOOK)
        assert raised.value.detail == 'queue "refunds"'
        assert "create_queue, unless it is on another shard" in raised.value.hint


@pytest.mark.parametrize("direct", [False, True], ids=["router", "shard"])
def test_tasks_and_commands_keep_the_advice_about_shards(cluster, direct):
    cluster.place("orders", 1)
    cluster.place("refunds", 1)
    dsn = cluster.shards[1] if direct else cluster.dsn
    with Client(dsn) as client:
        tasks = Tasks(client)

        @tasks.task(queue="refunds", name="refund")
        def refund(failure): ...

        @tasks.task(queue="orders", name="ship", on_failure=refund)
        def ship(): ...

        client.schedule("s", "orders", cron="@yearly", options=HOOK)
        assert "separates" in pgq(cluster.dsn, "router", "move", "refunds", "2").err
        with pytest.raises(QueueNotFound) as raised:
            ship.enqueue()
    error = pgq(dsn, "schedules", "run", "s", fails=True).err
    for text in (f"{raised.value.detail} {raised.value.hint}", error):
        assert ("is not on shard 1" if direct else "is routed to shard 2") in text
        assert "pgq router move" in text
        assert "pgq create" not in text
