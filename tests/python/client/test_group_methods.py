"""The client's methods and queue options for the limits of groups."""

from datetime import UTC, datetime, timedelta

import pytest

from pgq_sql import UNLIMITED, Client, GroupSettings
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
    assert client.alter_group_limits(queue, "a", group_limit=2, reset=["rate_limit"])
    assert not client.alter_group_limits(queue, "a", group_limit=2)
    assert client.group_settings(queue) == [GroupSettings(queue, "a", 2, None, MINUTE, False, None)]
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
        query = "select name, value from pgq_sql.queue_options where name <> 'max_crashes'"
        return dict(conn.execute(query).fetchall())

    tasks = Tasks(client)
    tasks.queue("declared", **settings)
    tasks.create_queues()
    assert stored() == ORDER_AND_BACKLOG
    assert client.alter_queue("declared", reset=list(ORDER_AND_BACKLOG))
    assert stored() == {}
    assert client.alter_queue("declared", **settings)
    assert stored() == ORDER_AND_BACKLOG
