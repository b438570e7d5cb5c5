"""`Client.list_schedules`. test_caller_transaction.py calls it with each driver."""

from dataclasses import asdict
from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client, NotAllowed

HOUR = timedelta(hours=1)
SETTINGS = {"every": HOUR, "payload": {"a": [1]}, "retry_jitter": (0.5, 1.5), "overlap": "skip"}


def check_listing(client, first_queue="q", second_queue="q"):
    assert client.list_schedules() == []
    client.schedule("leap day", first_queue, cron="0 0 29 2 *")
    client.schedule("hourly", second_queue, **SETTINGS)
    client.pause_schedule("hourly")
    hourly, leap_day = client.list_schedules()
    assert {name: getattr(hourly, name) for name in SETTINGS} == SETTINGS
    assert (hourly.queue, hourly.paused, hourly.next_run_at) == (second_queue, True, None)
    assert (leap_day.queue, leap_day.paused, leap_day.retry_jitter) == (first_queue, False, None)
    assert [leap_day.next_run_at] == client.next_runs(leap_day.cron, n=1)


def test_rows_have_the_columns_of_the_view(client, conn):
    check_listing(client)
    columns = conn.execute("select * from pgq_sql.schedules").description
    expected = [*(one.name for one in columns), "options", "dormant_since"]
    assert list(asdict(client.list_schedules()[0])) == expected


def test_router_lists_all_shards(cluster):
    cluster.place("first", 1)
    cluster.place("second", 2)
    with Client(cluster.dsn) as client:
        check_listing(client, "first", "second")


def test_sees_the_callers_transaction(client, conn):
    with conn.transaction(force_rollback=True):
        client.schedule("s", "q", every=HOUR, conn=conn)
        assert [one.name for one in client.list_schedules(conn=conn)] == ["s"]
        assert client.list_schedules() == []


def test_an_observer_may_list_but_not_a_producer(client, role):
    client.schedule("s", "q", every=HOUR)
    dsn = role()
    user = conninfo_to_dict(dsn)["user"]
    client.grant_access(user, "producer")
    with Client(dsn) as limited:
        with pytest.raises(NotAllowed):
            limited.list_schedules()
        client.grant_access(user, "observer")
        assert limited.list_schedules() == client.list_schedules()
