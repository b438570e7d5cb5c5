"""The client's methods and queue options for the limits of groups."""

from datetime import UTC, datetime, timedelta

import pytest

from pgq_sql import UNLIMITED, Client, GroupSettings, UnknownOption, VersionMismatch, router
from pgq_sql._schema._install import migrate
from pgq_sql.tasks import Tasks

MINUTE = timedelta(minutes=1)
RATE = {"group_rate_limit": 5, "group_rate_interval": MINUTE}
ORDER_AND_BACKLOG = {"group_order": "round_robin", "max_backlog": 0}


def check_settings(client, queue):
    until = datetime(2100, 1, 1, tzinfo=UTC)
    assert client.unlimited() == UNLIMITED
    assert client.pause_group(queue, "b", until=until)
    assert not client.pause_group(queue, "b", duration=MINUTE)
    assert client.set_group_limits(queue, "a", rate_limit=UNLIMITED, rate_interval=MINUTE)
    assert client.group_settings(queue) == [
        GroupSettings(queue, "a", None, UNLIMITED, MINUTE, False, None),
        GroupSettings(queue, "b", None, None, None, True, until),
    ]
    assert client.group_settings("other") == []
    assert client.resume_group(queue, "b")
    assert client.set_group_limits(queue, "a")
    assert client.group_settings() == []


def test_settings(client):
    check_settings(client, "q")


def test_settings_through_a_router(cluster):
    with Client(cluster.dsn) as client:
        client.create_queue("limited", **RATE)
        check_settings(client, "limited")


@pytest.mark.parametrize("settings", [RATE, {"options": RATE}])
def test_rate_interval_is_a_timedelta(client, settings):
    tasks = Tasks(client)
    tasks.queue("declared", **settings)
    assert tasks.create_queues() == ["declared"]
    assert not client.alter_queue("declared", **RATE)
    assert client.alter_queue("declared", reset=list(RATE))
    assert client.alter_queue("declared", **settings)


@pytest.mark.parametrize("settings", [ORDER_AND_BACKLOG, {"options": ORDER_AND_BACKLOG}])
def test_order_and_backlog_are_declared_reset_and_altered(client, conn, settings):
    def stored():
        return dict(conn.execute("select name, value from pgq_sql.queue_options").fetchall())

    tasks = Tasks(client)
    tasks.queue("declared", **settings)
    tasks.create_queues()
    assert stored() == ORDER_AND_BACKLOG
    assert client.alter_queue("declared", reset=list(ORDER_AND_BACKLOG))
    assert stored() == {}
    assert client.alter_queue("declared", **settings)
    assert stored() == ORDER_AND_BACKLOG


def check_release_0002(client, queue):
    for method in (client.pause_group, client.resume_group, client.set_group_limits):
        with pytest.raises(VersionMismatch, match="requires schema release 0003"):
            method(queue, "a")
    with pytest.raises(VersionMismatch, match="requires schema release 0003"):
        client.group_settings()
    with pytest.raises(UnknownOption) as raised:
        client.alter_queue(queue, **RATE)
    assert "requires schema release 0003" in raised.value.hint


def test_release_0002(client, database):
    migrate(database, to="0002", downgrade=True)
    check_release_0002(client, "q")


@pytest.mark.slow
def test_router_whose_shards_have_release_0002(cluster, router_server):
    with Client(cluster.dsn) as client, router_server.database() as name:
        client.create_queue("limited")
        for dsn in cluster.shards:
            migrate(dsn, to="0002", downgrade=True)
        check_release_0002(client, "limited")
        router.install(older := router_server.dsn(name), cluster.shards[0])
        with Client(older) as client_of_older:
            client_of_older.create_queue("limited")
            check_release_0002(client_of_older, "limited")
