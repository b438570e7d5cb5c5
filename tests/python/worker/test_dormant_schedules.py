"""Workers report their schedules, so that a removed one stops."""

from datetime import timedelta

import pytest
from psycopg.conninfo import make_conninfo

from pgq_sql import Client, Schedule, Worker
from pgq_sql.worker._services import _reporter
from support.postgres.servers import wait_until
from support.worker.workers import SECOND, running

NEVER = "0 0 29 2 *"


def worker(client, *names, **options):
    schedules = [Schedule(name, "q", cron=NEVER) for name in names]
    options.setdefault("report_interval", timedelta(seconds=0.1))
    return Worker(client, {"q": print}, schedules=schedules, **options)


def dormancy(client):
    return {one.name: one.dormant_since is not None for one in client.list_schedules()}


@pytest.mark.parametrize("options", [{}, {"report_interval": None}])
def test_a_renamed_schedule_is_dormant_until_a_rollback(client, options):
    with running(worker(client, "billing")):
        with running(worker(client, "bill", **options)):
            wait_until(lambda: dormancy(client) == {"bill": False, "billing": False})
        wait_until(lambda: dormancy(client) == {"bill": True, "billing": False})
        with running(worker(client, "bill", **options)):
            wait_until(lambda: dormancy(client) == {"bill": False, "billing": False})


def test_a_worker_without_other_capabilities_makes_only_declared_schedules_dormant(client, as_role):
    client.schedule("manual", "q", cron=NEVER)
    info = as_role("worker").info
    with (
        Client(make_conninfo(info.dsn, password=info.password)) as limited,
        running(worker(limited)),
    ):
        with running(worker(client, "bill")):
            wait_until(lambda: dormancy(client) == {"bill": False, "manual": False})
        wait_until(lambda: dormancy(client) == {"bill": True, "manual": False})


def test_a_worker_resends_a_list_that_the_database_has_lost(client, conn):
    with running(worker(client, "bill")):
        wait_until(lambda: conn.execute("delete from pgq_sql.schedule_report").rowcount)
        lists = "select from pgq_sql.schedule_report where schedules ? 'bill'"
        wait_until(lambda: conn.execute(lists).rowcount)


@pytest.mark.parametrize("unused", ["_EARLIEST_RENEWAL", "_LATEST_RENEWAL"])
def test_without_reports_a_poll_or_a_timer_renews_the_schedules(client, conn, monkeypatch, unused):
    def deadline():
        return conn.execute("select max(silent_at) from pgq_sql.schedule_report").fetchone()[0]

    monkeypatch.setattr(_reporter, unused, 1000)
    with running(worker(client, "bill", report_interval=None, poll_interval=SECOND)):
        wait_until(deadline)
        first = deadline()
        wait_until(lambda: deadline() > first)
        assert client.list_workers() == []
