"""A publish on a shard reaches every subscriber or raises an error."""

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

from pgq_sql import Client, InvalidState, QueueNotFound, router
from support.postgres.cluster import new_shard


@pytest.fixture
def front(cluster):
    """A client of the router. Queue a is on shard 0 and subscribes to t. Queue b is on shard 1."""
    cluster.place("a", 0)
    cluster.place("b", 1)
    with Client(cluster.dsn) as client:
        client.subscribe(pattern="t", queue="a")
        yield client


def publish_on(dsn):
    """Return the number of queues that received a message, or None if the shard rejected it."""
    with Client(dsn) as shard:
        before = len(shard.list_jobs())
        try:
            return shard.publish("t")
        except InvalidState as error:
            assert "through the router" in error.hint  # noqa: PT017
            assert len(shard.list_jobs()) == before
            return None


def outdated(front):
    return [each.subject for each in front.doctor() if each.finding == "outdated subscriptions"]


def test_shards_follow_the_subscriptions(cluster, front):
    assert list(map(publish_on, cluster.shards)) == [1, None, None]
    for remove in (lambda: front.unsubscribe("#", "b"), lambda: front.drop_queue("b", force=True)):
        front.subscribe(pattern="#", queue="b")
        assert (publish_on(cluster.shards[0]), front.publish("t")) == (None, 2)
        remove()
        assert publish_on(cluster.shards[0]) == 1
    assert outdated(front) == []


def test_shards_follow_a_move(cluster, front):
    front.subscribe(pattern="t", queue="b")
    router.move(cluster.dsn, ["b"], 0)
    assert list(map(publish_on, cluster.shards)) == [2, None, None]
    router.move(cluster.dsn, ["b"], 1)
    assert list(map(publish_on, cluster.shards)) == [None, None, None]
    assert (front.publish("t"), outdated(front)) == (2, [])
    with Client(cluster.shards[0]) as old:
        with pytest.raises(QueueNotFound):
            old.enqueue("b")
        with pytest.raises(QueueNotFound):
            old.alter_queue("a", dead_letter_queue="b")


@pytest.mark.lab
def test_missed_changes_are_reported_and_repaired(cluster, front):
    front.subscribe(pattern="t", queue="b")
    with cluster.down(2):
        assert front.subscribe(pattern="new", queue="b")
        assert not front.subscribe(pattern="t", queue="b")
        assert front.unsubscribe("t", "b")
    assert outdated(front) == ["shard 2"]
    with Client(cluster.shards[1]) as shard:
        shard.subscribe(pattern="*", queue="b")
    assert outdated(front) == ["shard 0", "shard 2"]
    router.upgrade(cluster.dsn)
    assert (outdated(front), publish_on(cluster.shards[0])) == ([], None)


@pytest.mark.lab
def test_the_hint_repairs_the_subscriptions(cluster, front):
    with Client(cluster.shards[1]) as shard:
        shard.subscribe(pattern="*", queue="b")
    with psycopg.connect(cluster.shards[2]) as shard:
        shard.execute("truncate pgq_sql.routine")
    hints = {each.finding: each.hint.partition("run: ")[2] for each in front.doctor()}
    assert hints["outdated subscriptions"] == hints["installation record missing"]
    with psycopg.connect(cluster.dsn) as owner:
        owner.execute(hints["outdated subscriptions"])
    assert not {"outdated subscriptions", "installation record missing"} & {
        each.finding for each in front.doctor()
    }


def test_added_shard_with_its_own_application_name(cluster, front, server, template):
    with new_shard(server, template, 3) as dsn:
        with Client(dsn) as shard:
            shard.create_queue("c")
            shard.subscribe(pattern="t", queue="c")
        router.add_shard(cluster.dsn, make_conninfo(dsn, application_name="mine"))
        assert [publish_on(dsn), publish_on(cluster.shards[0])] == [None, None]
        assert front.publish("t") == 2
