"""A named limit is on one shard, with all the queues that use it."""

from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import Client, InvalidArgument, InvalidState, router
from pgq_sql.router._move import _Move
from pgq_sql.router._move_shard import MoveShard
from pgq_sql.tasks import Tasks
from support.commands.cli import pgq
from support.postgres.cluster import new_shard
from support.postgres.servers import wait_for_lock

DAY = timedelta(1)


def sql(dsn, query):
    with psycopg.connect(dsn) as conn:
        conn.execute("set search_path = pgq_sql")
        return conn.execute(query).fetchall()


def names(cluster):
    """Return the limits of each shard."""
    query = "select name from named_limits order by 1"
    return [[name for (name,) in sql(dsn, query)] for dsn in cluster.shards]


def findings(cluster):
    return sql(cluster.dsn, "select subject from doctor() where finding = 'misplaced limit'")


@pytest.fixture
def front(cluster):
    """A client of the router. Queues a and b share the limit "shared" on shard 1."""
    router.place(cluster.dsn, "shared", 1, limit=True)
    sql(cluster.dsn, "select set_limit('shared', 100, '1 day')")
    for queue in "ab":
        cluster.place(queue, 1, options={"limits": ["shared"]})
    with Client(cluster.dsn) as client:
        yield client


def test_limits_and_their_queue_need_no_placement(cluster):
    sql(cluster.dsn, "select set_limit('calls', 5, '1 day'), set_limit('tokens', 9, '1 day')")
    with Client(cluster.dsn) as client:
        assert client.create_queue("q", options={"limits": ["calls", "tokens"]})
    assert names(cluster) == [["calls", "tokens"], [], []]


def test_a_worker_creates_its_declared_limit_on_the_placed_shard(cluster):
    router.place(cluster.dsn, "calls", 2, limit=True)
    router.place(cluster.dsn, "embed", 2)
    with Client(cluster.dsn) as client:
        tasks = Tasks(client)
        calls = tasks.limit("calls", 9, DAY)
        tasks.queue("embed", limits=[calls])
        task = tasks.task("embed", queue="embed")(lambda: None)
        tasks.worker(find_shard=True).run(until_idle=True)
        task.using(cost={calls: 4}).enqueue()
        tasks.worker(find_shard=True).run(until_idle=True)
        assert [limit.used for limit in client.limits()] == [4]
    assert names(cluster) == [[], [], ["calls"]]


def test_a_queue_cannot_use_a_limit_of_another_shard(cluster, front):
    cluster.place("other", 2)
    for call, queue in [(front.create_queue, "new"), (front.alter_queue, "other")]:
        with pytest.raises(InvalidArgument, match="must be on the same shard") as caught:
            call(queue, options={"limits": ["shared"]})
        assert 'limit "shared" is on shard 1' in caught.value.detail
    with pytest.raises(InvalidArgument, match="no such limit"):
        front.alter_queue("other", options={"limits": ["absent"]})
    assert names(cluster) == [[], ["shared"], []]


def test_placing_a_limit(cluster, front):
    sql(cluster.dsn, "select set_limit('a', 1, '1 day')")
    with pytest.raises(InvalidState, match='limit "a" already exists on shard 0'):
        router.place(cluster.dsn, "a", 2, limit=True)
    with pytest.raises(InvalidArgument, match="1 to 100"):
        router.place(cluster.dsn, "a b", 2, limit=True)
    sql(cluster.dsn, "select drop_limit('a')")
    output = pgq(cluster.dsn, "router", "place", "--limit", "a", "2").out
    assert output == 'limit "a" is routed to shard 2\n'
    sql(cluster.dsn, "select create_limit('a', 1, '1 day')")
    assert names(cluster) == [[], ["shared"], ["a"]]
    assert front.queue_shard("a").shard == 1


def test_a_limit_behind_the_router_is_reported_and_not_created_again(cluster):
    sql(cluster.shards[2], "select set_limit('stray', 1, '1 day')")
    for function in ("create_limit", "set_limit"):
        with pytest.raises(psycopg.Error, match="exists on shard 2 but is routed to shard 0"):
            sql(cluster.dsn, f"select {function}('stray', 2, '1 day')")
    assert (findings(cluster), sql(cluster.dsn, "select list_limits()")) == ([("stray",)], [])
    router.place(cluster.dsn, "stray", 2, limit=True)
    assert sql(cluster.dsn, "select set_limit('stray', 2, '1 day')") == [(True,)]
    assert (findings(cluster), names(cluster)) == ([], [[], [], ["stray"]])


def test_only_a_new_limit_needs_every_shard(cluster, front):
    with cluster.down(2):
        sql(cluster.dsn, "select set_limit('shared', 5, '1 day'), pause_limits('{shared}')")
        front.alter_queue("a", options={"limits": ["shared"]})
        with pytest.raises(psycopg.Error, match="shard 2 is unreachable"):
            sql(cluster.dsn, "select set_limit('new', 5, '1 day')")


@pytest.mark.usefixtures("front")
def test_a_new_shard_brings_its_limits(cluster, server, template):
    with new_shard(server, template, 3) as added:
        sql(added, "select set_limit('shared', 1, '1 day'), set_limit('own', 1, '1 day')")
        with pytest.raises(InvalidState, match="has a limit whose name is in use"):
            router.add_shard(cluster.dsn, added)
        sql(added, "select drop_limit('shared')")
        router.add_shard(cluster.dsn, added)
        assert sql(cluster.dsn, "select name from list_limits()") == [("own",), ("shared",)]


def test_a_move_takes_the_limit_with_its_pause_and_starts(cluster, front):
    sql(cluster.shards[1], "select set_limit('unused', 1, '1 day')")
    for queue in "ab":
        front.enqueue(queue, queue, headers={"cost": {"shared": 60}})
    with Client(cluster.shards[1]) as old, Client(cluster.shards[2]) as new:
        assert len(old.pop("a")) == 1
        sql(cluster.dsn, "select pause_limit('shared', '1 hour')")
        before = sql(cluster.dsn, "table named_limits")
        assert router.move(cluster.dsn, ["a", "b"], 2)["named_limit"] == 1
        assert sql(cluster.dsn, "table named_limits") == before
        assert names(cluster) == [[], ["unused"], ["shared"]]
        assert sql(cluster.dsn, "select pause_limit('shared', '0')") == [(True,)]
        assert new.pop("b") == []
        sql(cluster.dsn, "select set_limit('shared', 120, '1 day')")
        assert len(new.pop("b")) == 1
    router.move(cluster.dsn, ["a", "b"], 1)
    assert sql(cluster.dsn, "select used, paused from named_limits") == [(120, False)]


def test_a_move_that_would_split_a_limit_is_rejected(cluster, front):
    with pytest.raises(InvalidState, match="other queues of its limit") as caught:
        router.move(cluster.dsn, ["a"], 2, force=True)
    assert caught.value.detail == 'queue "b" also uses limit "shared"'
    sql(cluster.shards[2], "select set_limit('shared', 1, '1 day')")
    with pytest.raises(InvalidState, match='limit "shared" already exists on the target'):
        router.move(cluster.dsn, ["a", "b"], 2)
    # The route of a limit that exists stays with it.
    router.place(cluster.dsn, "shared", 2, limit=True, force=True)
    with pytest.raises(InvalidState, match='limit "shared" already exists on shard 2'):
        router.move(cluster.dsn, ["a", "b"], 0)
    assert names(cluster) == [[], ["shared"], ["shared"]]
    assert not front.queue_stats("a").paused


def test_a_move_is_undone_if_the_limits_change(cluster, front, monkeypatch):
    def remove_limits(*_):
        for queue in "ab":
            front.alter_queue(queue, options={"limits": None})

    monkeypatch.setattr(_Move, "_wait_for_running_jobs", remove_limits)
    with pytest.raises(InvalidState, match="limits of the queues were changed"):
        router.move(cluster.dsn, ["a", "b"], 2)
    assert (names(cluster), findings(cluster)) == ([[], ["shared"], []], [])


@pytest.mark.usefixtures("front")
@pytest.mark.parametrize("routed", [True, False])
def test_a_pause_during_the_copy_is_not_lost(cluster, connect, monkeypatch, routed):
    dsn = cluster.dsn if routed else cluster.shards[1]
    pausing, copy, calls = connect(dsn), MoveShard.copy_imported_jobs, []

    pid = pausing.info.backend_pid

    def pause_after_the_export(*arguments):
        calls.append(pool.submit(pausing.execute, "select pgq_sql.pause_limit('shared')"))
        wait_for_lock(connect(dsn), pid)
        copy(*arguments)

    monkeypatch.setattr(MoveShard, "copy_imported_jobs", pause_after_the_export)
    with ThreadPoolExecutor() as pool:
        router.move(cluster.dsn, ["a", "b"], 2)
    if not routed:
        assert "no such limit" in str(calls[0].exception())
    assert sql(cluster.dsn, "select paused from named_limits") == [(routed,)]
