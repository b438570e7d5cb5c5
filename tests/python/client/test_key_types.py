"""Integers and UUIDs as keys, and the forms of a schedule's time zone."""

import sys
from datetime import UTC, timedelta, timezone
from enum import IntEnum
from uuid import UUID
from zoneinfo import ZoneInfo, reset_tzpath

import pytest

from pgq_sql import InvalidArgument, Schedule, Worker
from pgq_sql.tasks import Tasks

NAMES = ("group_key", "dedup_key", "external_id")
Plan = IntEnum("Plan", {"PAID": 2})
KEYS = {0: "0", -7: "-7", 2**70: str(2**70), Plan.PAID: "2", UUID(int=1): str(UUID(int=1))}


@pytest.fixture
def tasks(client):
    return Tasks(client)


@pytest.fixture
def task(tasks):
    @tasks.task(queue="q")
    def work() -> None: ...

    return work


@pytest.mark.parametrize("name", NAMES)
def test_every_enqueue_stores_a_key_as_its_text(client, task, name):
    ways = (
        lambda key: client.enqueue("q", **{name: key}),
        lambda key: client.enqueue_tree({"queue": "q", name: key}),
        lambda key: task.using(**{name: key}).enqueue(),
        lambda key: task.using(**{name: key}, children=[task.prepare()]).enqueue(),
        lambda key: task.enqueue_many([task.using(**{name: key}).prepare(), task.prepare()]),
    )
    for enqueue in ways:
        client.purge_queue("q")
        for key, text in KEYS.items():
            enqueue(key)
            live = {"state": ["ready", "waiting"]}
            (job,) = client.find_jobs({name: text} | live)
            assert [one.job_id for one in client.find_jobs({name: key} | live)] == [job.job_id]


def test_the_key_zero_keeps_its_dedup_mode_in_a_batch(client, task):
    task.using(dedup_key=0).enqueue()
    calls = [task.using(dedup_key=0, dedup_mode="replace").prepare(), task.prepare()]
    assert [job.outcome for job in task.enqueue_many(calls)] == ["replaced", "inserted"]


def test_other_methods_accept_an_integer(client):
    job_id = client.enqueue("q", group_key="1", dedup_key="2", external_id="3").job_id
    assert client.get_job_by_external_id("q", 3).job_id == job_id
    client.pause_group("q", 1)
    assert client.claim("q", "w") == []
    assert client.resume_group("q", 1)
    assert client.release_dedup_key("q", 2)


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("key", [True, 1.5, b"1"])
def test_other_types_of_keys_are_rejected(client, name, key):
    with pytest.raises(TypeError, match=f"{name} must be str, int or UUID"):
        client.enqueue("q", **{name: key})


@pytest.mark.parametrize(
    ("zone", "stored"),
    [
        (ZoneInfo("Asia/Tokyo"), "Asia/Tokyo"),
        ("asia/tokyo", "asia/tokyo"),
        (UTC, "UTC"),
        ("Etc/GMT+05", "Etc/GMT+05"),
    ],
)
def test_a_schedule_stores_the_name_of_its_zone(client, conn, tasks, task, zone, stored):
    tasks.schedule(task.using(group_key=7).prepare(), cron="0 3 29 2 *", timezone=zone)
    tasks.worker().run(until_idle=True)
    client.schedule("direct", "q", cron="0 3 29 2 *", timezone=zone, group_key=7)
    rows = conn.execute("select timezone, group_key from pgq_sql.schedules").fetchall()
    assert rows == [(stored, "7")] * 2
    assert client.next_runs("@yearly", timezone=zone) == client.next_runs(
        "@yearly", timezone=stored
    )


@pytest.mark.parametrize("zone", ["Europe/Berlim", "Berlin", "Europe", "UTC+1", "", "../x", "a\0"])
def test_an_unknown_zone_is_rejected_at_the_declaration(tasks, task, zone):
    with pytest.raises(InvalidArgument, match="no such time zone"):
        tasks.schedule(task.prepare(), cron="@daily", timezone=zone)


def test_an_offset_is_no_zone():
    with pytest.raises(TypeError, match="timezone must be str or ZoneInfo, not timezone"):
        Schedule("s", "q", cron="@daily", timezone=timezone(timedelta(hours=1)))


def test_the_server_decides_if_python_has_no_zones(client, monkeypatch):
    monkeypatch.setitem(sys.modules, "tzdata", None)
    reset_tzpath([])
    try:
        schedule = Schedule("s", "q", cron="@daily", timezone="Europe/Berlim")
    finally:
        reset_tzpath()
    with pytest.raises(InvalidArgument, match="no such time zone"):
        Worker(client, {"q": id}, schedules=[schedule]).run(until_idle=True)
