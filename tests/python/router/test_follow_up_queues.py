"""What users are told when a queue and its follow-up queue are on different shards."""

import os

import pytest

from pgq_sql import Client, InvalidState, QueueNotFound, router
from pgq_sql.tasks import Tasks
from support.commands.cli import pgq
from support.commands.terminal import on_a_terminal, read_until
from support.worker.workers import WAIT_TIMEOUT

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
        lambda: front.enqueue_many("orders", [1], options={"items": [HOOK]}),
        lambda: front.enqueue_tree({"queue": "orders", "options": HOOK}),
        lambda: front.publish("t", options=HOOK),
        lambda: front.schedule("s", "orders", cron="@daily", options=HOOK),
    ):
        with pytest.raises(QueueNotFound) as raised:
            call()
        expected = f'queue "refunds" is routed to shard {other}, but the call ran on shard {home}'
        assert raised.value.detail.endswith(expected)
        assert "create" not in raised.value.hint.lower()


def test_the_router_blames_no_other_shard_for_a_missing_queue(cluster, front):
    cluster.place("orders", 0)
    assert "pgq create refunds" in pgq(cluster.dsn, "enqueue", "refunds", fails=True).err
    with pytest.raises(QueueNotFound) as raised:
        front.enqueue("orders", options=HOOK)
    assert raised.value.detail == 'queue "refunds" is not on shard 0'


def test_an_installation_without_a_number_may_be_a_shard(client):
    with pytest.raises(QueueNotFound) as raised:
        client.enqueue("q", options=HOOK)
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
        assert "separates" in pgq(cluster.dsn, "router", "move", "refunds", "2", "--yes").err
        with pytest.raises(QueueNotFound) as raised:
            ship.enqueue()
    error = pgq(dsn, "schedules", "run", "s", fails=True).err
    assert ("is not on shard 1" if direct else "is routed to shard 2") in raised.value.detail
    assert "is not on shard 1" in error
    for text in (raised.value.hint, error):
        assert "move" in text
        assert "pgq create" not in text


@pytest.fixture
def linked(cluster, front):
    """Shard 1 has two jobs, a dead job and a schedule that name the queue refunds."""
    cluster.place("orders", 1)
    cluster.place("refunds", 1)
    front.enqueue("orders")
    front.enqueue_many("orders", [1, 2], options=HOOK)
    front.dead_letter_job(front.enqueue("orders", options=HOOK).job_id)
    front.schedule("s", "orders", cron="@yearly", options=HOOK)


@pytest.mark.usefixtures("linked")
@pytest.mark.parametrize(("answer", "code", "shard"), [(b"n\n", 1, 1), (b"y\n", 0, 2)])
def test_a_move_asks_first(cluster, front, answer, code, shard):
    with on_a_terminal(cluster.dsn, "router", "move", "orders", "2") as (process, terminal):
        shown = read_until(terminal, b"leave 3 jobs and 1 schedule without a follow-up queue?")
        assert not front.queue_stats("orders").paused
        os.write(terminal, answer)
        shown += read_until(terminal, b"nothing was changed" if code else b"Moved to shard 2")
        assert process.wait() == code
    assert shown.count(b"the move separates") == 1
    assert front.queue_shard("orders").shard == shard


@pytest.mark.usefixtures("linked")
@pytest.mark.parametrize("words", ["orders refunds 2", "orders 2 --yes"])
def test_a_move_without_a_question(cluster, front, words):
    with on_a_terminal(cluster.dsn, "router", "move", *words.split()) as (process, _):
        assert process.wait(WAIT_TIMEOUT) == 0
    assert front.queue_shard("orders").shard == 2


@pytest.mark.usefixtures("linked")
@pytest.mark.parametrize("queue", ["orders", "refunds"])
def test_a_move_that_cannot_ask_refuses(cluster, front, queue):
    error = pgq(cluster.dsn, "router", "move", queue, "2", fails=True).err
    assert "cannot move a queue apart from its follow-up queue" in error
    with pytest.raises(InvalidState, match="apart from its follow-up queue"):
        router.move(cluster.dsn, [queue], 2)
    assert front.queue_shard(queue).shard == 1
    assert not front.queue_stats(queue).paused


@pytest.mark.usefixtures("linked")
def test_a_forced_move_copies_only_the_named_queue(cluster):
    router.move(cluster.dsn, ["orders"], 2, force=True)
    with Client(cluster.shards[2]) as shard:
        with pytest.raises(QueueNotFound):
            shard.queue_stats("refunds")
        assert [(one.name, one.paused) for one in shard.list_schedules()] == [("s", False)]


@pytest.mark.usefixtures("linked")
def test_a_move_asks_again_about_another_follow_up_queue(cluster, front):
    cluster.place("alerts", 1)
    with on_a_terminal(cluster.dsn, "router", "move", "orders", "2") as (_, terminal):
        read_until(terminal, b"leave 3 jobs")
        front.enqueue("orders", options={"on_failure": {"queue": "alerts"}})
        os.write(terminal, b"y\n")
        read_until(terminal, b"leave 4 jobs")
    assert front.queue_shard("orders").shard == 1


@pytest.mark.usefixtures("linked")
def test_a_redrive_through_the_router_asks_first(cluster, front):
    with on_a_terminal(cluster.dsn, "redrive", "--ended-within", "1h") as (process, terminal):
        read_until(terminal, b"Redrive 1 job?")
        os.write(terminal, b"y\n")
        read_until(terminal, b"1 job redriven")
        assert process.wait() == 0
    assert front.count_matching({"state": "dead"}) == 0
