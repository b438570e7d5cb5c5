"""Workers report their schedules, so that a removed one stops."""

from datetime import timedelta

import pytest
from psycopg.conninfo import make_conninfo

from pgq_sql import Client, Schedule, Worker
from support.postgres.servers import wait_until
from support.worker.workers import running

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


def test_a_worker_without_other_capabilities_prunes_only_dormant_schedules(client, as_role):
    client.schedule("manual", "q", cron=NEVER)
    info = as_role("worker").info
    with (
        Client(make_conninfo(info.dsn, password=info.password)) as limited,
        running(worker(limited, prune_schedules=True)),
    ):
        with running(worker(client, "bill")):
            wait_until(lambda: dormancy(client) == {"bill": False, "manual": False})
        wait_until(lambda: dormancy(client) == {"manual": False})


def test_a_worker_resends_a_list_that_the_database_has_lost(client, conn):
    with running(worker(client, "bill")):
        wait_until(lambda: conn.execute("delete from pgq_sql.schedule_report").rowcount)
        lists = "select from pgq_sql.schedule_report where schedules ? 'bill'"
        wait_until(lambda: conn.execute(lists).rowcount)


def test_doctor_reports_a_definition_that_no_live_worker_has(client, conn):
    def service(payload):
        schedule = Schedule("clean", "q", cron=NEVER, payload=payload, headers={"zone": "é"})
        return Worker(client, {"q": print}, schedules=[schedule])

    def conflicts(workers):
        age = "update pgq_sql.schedule_report set first_seen_at = now() - interval '2 hours'"
        wait_until(lambda: conn.execute(age).rowcount == workers)
        return [one.subject for one in client.doctor() if one.finding == "conflicting schedule"]

    with running(service("shop")):
        assert conflicts(1) == []
        service("crm").run(until_idle=True)
        assert conflicts(2) == ['schedule "clean"']
