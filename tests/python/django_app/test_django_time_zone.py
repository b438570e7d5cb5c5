"""A cron expression without a time zone follows `TIME_ZONE`."""

from datetime import UTC

import pytest

TASKS = """
from datetime import timedelta
from pgq_sql.django import tasks

@tasks.task()
def close() -> None: ...

tasks.schedule(close.prepare(), name="declared", cron="0 3 * * *")
tasks.schedule(close.prepare(), name="own zone", cron="0 3 * * *", timezone="Europe/Berlin")
tasks.schedule(close.prepare(), name="interval", every=timedelta(hours=1))
"""

WORKERS = {
    "sync": "tasks.worker().run(until_idle=True)",
    "async": "asyncio.run(tasks.async_worker().run(until_idle=True))",
    "command": "call_command('pgq', 'worker', '--until-idle')",
}

IMPORTS = """
import asyncio
from django.core.management import call_command
from pgq_sql.django import async_client, client, tasks
from shop.tasks import close
"""


def zones(client):
    return {one.name: one.timezone for one in client.list_schedules()}


@pytest.mark.parametrize(
    ("worker", "zone"), [*((kind, "Asia/Tokyo") for kind in WORKERS), ("sync", None)]
)
def test_declared_schedules(project, client, worker, zone):
    project.write("settings.py", f"TIME_ZONE, USE_TZ = {zone!r}, {bool(zone)}")
    project.write("shop/tasks.py", TASKS)

    project.script(IMPORTS + WORKERS[worker])

    expected = {"declared": zone or "UTC", "own zone": "Europe/Berlin", "interval": None}
    assert zones(client) == expected


@pytest.mark.parametrize("worker", WORKERS)
def test_a_report_names_the_declared_definition_and_the_application(project, conn, worker):
    project.write("settings.py", 'TIME_ZONE, PGQ = "Asia/Tokyo", {"APPLICATION": "shop"}')
    project.write("shop/tasks.py", TASKS)

    project.script(IMPORTS + WORKERS[worker])

    # With another hash, the database would not know that the worker has this definition.
    reported = conn.execute("""
        select d.schedule, d.application, r.application
        from pgq_sql.declared_schedule d
        join pgq_sql.schedule_report r
          on decode(r.schedules ->> d.schedule, 'base64') = d.digest""")
    assert set(reported) == {(one, "shop", "shop") for one in ("declared", "own zone", "interval")}


def test_schedules_that_are_created_at_run_time(project, client):
    project.write("settings.py", 'TIME_ZONE = "Asia/Tokyo"')
    project.write("shop/tasks.py", TASKS)
    client.create_queue("default")

    printed = project.script(
        IMPORTS
        + """
client.schedule("sync", close.prepare(), cron="0 3 * * *")
asyncio.run(async_client.schedule("async", "default", cron="0 3 * * *"))
call_command("pgq", "schedules", "add", "command", "default", "--cron", "0 3 * * *")
call_command("pgq", "schedules", "next", "--cron", "0 3 * * *")
print("at", client.next_runs("0 3 * * *", n=1)[0].timestamp() % 86400 / 3600)
"""
    ).stdout

    assert zones(client) == dict.fromkeys(("sync", "async", "command"), "Asia/Tokyo")
    assert {one.next_run_at.astimezone(UTC).hour for one in client.list_schedules()} == {18}
    assert "asia/tokyo" in printed.lower()
    assert "at 18.0" in printed
