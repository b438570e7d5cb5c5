"""An export carries the pauses, the own limits and the recent starts of groups."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from pgq_sql import UNLIMITED, Client, InvalidArgument
from support.postgres.sql import scalar

HOUR, DAY = timedelta(hours=1), timedelta(days=1)
OPTIONS = {"group_rate_limit": 100, "group_rate_interval": "1 min"}


@pytest.fixture
def lines(client):
    """An export in which "paused" has two jobs, and "slow" has one job and has used its rate."""
    client.alter_queue("q", group_limit=UNLIMITED, options=OPTIONS)
    client.pause_group("q", "paused")
    client.pause_group("q", "timed", until=datetime(2100, 1, 1, tzinfo=UTC))
    client.pause_group("q", "resumed")
    client.resume_group("q", "resumed")
    client.set_group_limits("q", "slow", group_limit=2, rate_limit=1, rate_interval=DAY)
    client.set_group_limits("q", "exempt", group_limit=UNLIMITED, rate_limit=UNLIMITED)
    for number, key in enumerate(["paused", "paused", "slow", "slow"]):
        client.enqueue("q", number, group_key=key)
    assert pop(client) == [2]
    return list(client.export_jobs())


@pytest.fixture
def target(server, template):
    with server.database(template) as name, Client(server.dsn(name, server.owner)) as client:
        yield client


def pop(client):
    return sorted(job.payload for job in client.pop("q", 10))


def edit(lines, kind, **fields):
    """Change the first record of a type. Return the lines and the number of the changed one."""
    records = list(map(json.loads, lines))
    index = [record["type"] for record in records].index(kind)
    records[index] |= fields
    return list(map(json.dumps, records)), index + 1


def test_a_new_queue_gets_the_settings_and_starts(client, lines, target):
    counts = target.import_jobs(lines)
    assert (counts["group_setting"], counts["group_starts"]) == (4, 1)
    assert target.group_settings() == client.group_settings()
    (queue,) = (each for each in map(json.loads, target.export_jobs()) if each.get("current"))
    assert (queue["group_limit"], queue["options"]) == (UNLIMITED, OPTIONS | {"max_crashes": 6})
    assert pop(target) == []
    target.resume_group("q", "paused")
    assert pop(target) == [0, 1]
    target.set_group_limits("q", "slow", rate_limit=2, rate_interval=DAY)
    target.enqueue("q", 4, group_key="slow")
    assert (pop(target), pop(target)) == ([3], [])


def test_an_existing_queue_keeps_the_settings_of_its_groups(lines, target):
    target.create_queue("q", group_limit=5)
    target.pause_group("q", "slow")
    before = target.group_settings()
    target.import_jobs(lines)
    assert target.group_settings() == before
    assert pop(target) == [0, 1]
    target.resume_group("q", "slow")
    assert pop(target) == [3]


def test_a_retry_keeps_its_delay(client, target):
    client.enqueue("q", 0, group_key="g")
    (job,) = client.claim("q", "w")
    client.pause_group("q", "g")
    client.retry(job.job_id, job.token, delay=HOUR)
    target.import_jobs(client.export_jobs())
    target.resume_group("q", "g")
    assert pop(target) == []


@pytest.mark.parametrize("order", ["fifo", "round_robin"])
def test_the_parked_jobs_of_a_tenant_keep_their_order(client, conn, target, order):
    client.alter_queue("q", group_limit=2, options={"group_order": order})
    priorities = [0, 0, 1, 0, 5, 1, 0, 5, 0, 1]
    for number, priority in enumerate(priorities):
        client.enqueue("q", number, group_key="g", priority=priority)
    client.pause_group("q", "g")
    assert pop(client) == []
    assert scalar(conn, "select count(*) from pgq_sql.job where run_at = 'infinity'") == 9

    target.import_jobs(client.export_jobs())
    target.resume_group("q", "g")
    started = [job.payload for _ in priorities for job in target.pop("q", 1)]
    assert started == [4, 7, 2, 5, 9, 0, 1, 3, 6, 8]


def test_a_retry_that_was_exported_with_its_slot_does_not_stop_a_tenant(client, target):
    """Up to 0.13, a retry kept its slot in any group. Here it does so as part of a sequence."""
    for number in range(3):
        client.enqueue("q", number, group_key="g")
    (job,) = client.claim("q", "w")
    client.retry(job.job_id, job.token, delay=DAY)
    assert pop(client) == []
    lines, _ = edit(client.export_jobs(), "queue", group_limit=2)
    target.import_jobs(lines)
    assert pop(target) == [1, 2]


def test_the_groups_of_another_queue_do_not_affect_a_policy(client, target):
    """Both queues have the same id."""
    client.alter_queue("q", policy="singleton")
    target.create_queue("other")
    target.set_group_limits("other", "g", group_limit=2)
    assert target.import_jobs(client.export_jobs())["queue"] == 1


def test_invalid_records_are_rejected_with_their_line(lines, target):
    times = ["2020-01-02T00:00:00Z", "2020-01-01T00:00:00Z"]
    for kind, fields, message in [
        ("group_setting", {"group_limit": 10001}, "group_limit is out of range"),
        ("group_setting", {"group_limit": 1.5}, "invalid input syntax"),
        ("group_setting", {"rate_limit": 0}, "rate_limit is out of range"),
        ("group_setting", {"rate_interval": "PT0S"}, "rate_interval"),
        ("group_setting", {"paused_until": "-infinity"}, "until is out of range"),
        ("group_setting", {"group_key": ""}, "group_key"),
        ("group_setting", {"group_key": None}, 'field "group_key" is missing'),
        ("group_setting", {"queue": "other"}, "no queue record"),
        ("group_starts", {"group_key": "x" * 1001}, "group_key"),
        *(
            ("group_starts", {"starts": starts}, 'field "starts"')
            for starts in ([], [0], [None], [[1]], [2147483647])
        ),
        *(
            ("group_starts", {"starts": [1, 1], "started_at": at}, 'field "started_at"')
            for at in (times, times[:1], [times[0], None], [times[0], "infinity"])
        ),
    ]:
        changed, number = edit(lines, kind, **fields)
        with pytest.raises(InvalidArgument, match=f"line {number}: {message}"):
            target.import_jobs(changed)
    with pytest.raises(InvalidArgument, match="repeats line"):
        target.import_jobs(edit(lines, "group_setting", group_key="slow")[0])
    serial = [line.replace('"standard"', '"singleton"') for line in lines]
    serial = [line.replace(str(UNLIMITED), "1") if '"policy"' in line else line for line in serial]
    with pytest.raises(InvalidArgument, match=r"line \d+: group_limit must be 1 with queue policy"):
        target.import_jobs(serial)
    assert target.group_settings() == []
