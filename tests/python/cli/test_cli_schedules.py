"""`pgq schedules`, and the schedules of `pgq worker`."""

import pytest

from support.commands.cli import assert_usage_error, pgq, pgq_json
from support.install import install_methods

ADD = ("schedules", "add", "nightly", "q", '{"a": 1}', "--cron", "30 2 * * *")


def test_add_list_pause_resume_remove(database, client):
    assert pgq(database, "schedules").err.startswith("no schedules yet; create one with: pgq ")
    zone = ("--timezone", "Europe/Berlin")
    assert pgq(database, *ADD, *zone).out.startswith('schedule "nightly" runs next at 20')
    assert pgq(database, *ADD, *zone).out.startswith('schedule "nightly" is unchanged and runs')
    assert pgq_json(database, *ADD, *zone)["changed"] is False
    result = pgq(database, "schedules").out
    assert result.splitlines()[1].startswith("nightly  q      30 2 * * *  Europe/Berlin  20")
    assert pgq(database, "schedules", "list").out == result

    assert pgq(database, "schedules", "pause", "nightly").out == 'schedule "nightly" paused\n'
    assert "already paused" in pgq(database, "schedules", "pause", "nightly").out
    assert pgq(database, "schedules").out.rstrip().endswith("paused")
    assert pgq(database, "schedules", "resume", "nightly").out == 'schedule "nightly" resumed\n'
    gone = pgq_json(database, "schedules", "remove", "nightly", "x")
    assert gone == [{"name": "nightly", "changed": True}, {"name": "x", "changed": False}]


def test_a_dormant_schedule(database, client):
    nightly = [{"name": "nightly", "queue": "q", "cron": "@yearly"}]
    client.declare_schedules("shop", nightly)
    client.report_schedules("old", ["q"], schedules=nightly)
    assert "dormant" not in pgq(database, "schedules").out
    client.report_schedules("old", ["q"], stopped=True)
    client.report_schedules("new", ["q"], schedules=[])
    assert pgq(database, "schedules").out.rstrip().endswith("dormant")
    (row,) = pgq_json(database, "schedules")
    assert row["dormant_since"]
    assert row["next_run_at"] is None
    client.pause_schedule("nightly")
    assert pgq(database, "schedules").out.rstrip().endswith("paused, dormant")
    assert "returns" not in pgq(database, "schedules", "remove", "nightly").err


def test_removing_a_schedule_of_live_workers_warns(database, client):
    nightly = [{"name": "nightly", "queue": "q", "cron": "@yearly"}]
    client.declare_schedules("shop", nightly)
    client.report_schedules("w", ["q"], schedules=nightly)
    assert (
        "returns when one of them restarts" in pgq(database, "schedules", "remove", "nightly").err
    )


def test_every_option(database, client):
    pgq(
        *(database, "schedules", "add", "often", "q", "--every", "90m", "--priority", "3"),
        *("--misfire", "all", "--misfire-window", "1d", "--overlap", "skip", "--expires-in", "1h"),
        *("--max-attempts", "2", "--visibility-timeout", "5m", "--headers", '{"h": 1.50}'),
    )
    client.schedule("other", "q", cron="@daily", retry_jitter=(0.5, 1))
    often, other = pgq_json(database, "schedules")
    assert (
        often.items()
        >= {
            "name": "often",
            "queue": "q",
            "cron": None,
            "every": 5400.0,
            "payload": {},
            "priority": 3,
            "misfire": "all",
            "misfire_window": 86400.0,
            "overlap": "skip",
            "expires_in": 3600.0,
            "max_attempts": 2,
            "visibility_timeout": 300.0,
            "headers": {"h": 1.5},
            "paused": False,
            "last_error": None,
            "timezone": None,
        }.items()
    )
    assert other["retry_jitter"] == [0.5, 1.0]


def test_next(database, client):
    after = ("--after", "2027-03-27T12:00:00Z", "-n", "2")
    assert pgq(
        *(database, "schedules", "next", "--cron", "30 2 * * ?", "--timezone", "europe/berlin"),
        *after,
    ).out.splitlines() == [
        "run at                Europe/Berlin",
        "2027-03-28T01:00:00Z  Sun 2027-03-28 03:00:00",
        "2027-03-29T00:30:00Z  Mon 2027-03-29 02:30:00",
    ]
    pgq(database, *ADD)
    result = pgq_json(database, "schedules", "next", "nightly", *after)
    assert result == ["2027-03-28T02:30:00Z", "2027-03-29T02:30:00Z"]
    assert pgq(database, "schedules", "next", "--cron", "0 0 30 2 *").err == "never\n"


def test_run(database, client):
    pgq(database, *ADD)
    (before,) = pgq_json(database, "schedules")
    assert pgq(database, "schedules", "run", "nightly").out == 'schedule "nightly" enqueued job 1\n'
    assert pgq_json(database, "schedules")[0]["next_run_at"] == before["next_run_at"]
    client.pause_schedule("nightly")
    result = pgq_json(database, "schedules", "run", "nightly")
    assert result == {"name": "nightly", "job_id": 2, "outcome": "inserted"}
    assert [job.payload for job in client.list_jobs()] == [{"a": 1}] * 2
    missing = pgq(database, "schedules", "run", "x", fails=True)
    assert missing.err.startswith('pgq: no such schedule: schedule "x".')


@pytest.mark.parametrize(
    ("option", "reason"),
    [
        ({"overlap": "skip"}, "its previous job 1 is unfinished"),
        ({"dedup_key": "k"}, "job 1 has its dedup key"),
    ],
)
def test_run_fails_if_another_job_prevents_it(option, reason, database, client):
    client.schedule("s", "q", cron="@yearly", **option)
    pgq(database, "schedules", "run", "s")
    result = pgq(database, "schedules", "run", "s", fails=True)
    assert (result.code, result.out) == (1, f'schedule "s" enqueued nothing: {reason}\n')


def test_errors(database, client):
    result = pgq(database, "schedules", "next", "x", fails=True)
    assert (result.code, result.err) == (
        1,
        'pgq: schedule "x" does not exist. See: pgq schedules\n',
    )
    result = pgq(database, "schedules", "add", "x", "q", "--cron", "* * W * *", fails=True)
    assert result.err.startswith('pgq: cron expression is not valid: day of month "w". Use 1 to 31')
    result = pgq(database, "schedules", "pause", "x", fails=True)
    assert result.err.startswith('pgq: no such schedule: schedule "x".')


@pytest.mark.parametrize(
    "command",
    [
        "add",
        "add x",
        "add x q {",
        "add x q --every 5",
        "add x q --every 1h --misfire some",
        "add x q --every 1h --overlap no",
        "remove",
        "run",
        "run x y",
        "next x --cron @daily",
        "next --cron @daily -n -1",
        "--json list",
    ],
)
def test_usage_error(command):
    assert_usage_error(f"schedules {command}")


def test_worker_applies_schedules(database, client, tmp_path):
    (tmp_path / "jobs.py").write_text(
        "from datetime import timedelta\n"
        "from pgq_sql import Schedule\n"
        "HANDLERS = {'q': print}\n"
        "SCHEDULES = [Schedule('often', 'q', every=timedelta(days=1))]\n"
    )
    command = ("worker", "jobs:HANDLERS", "--until-idle")
    result = install_methods.pgq(database, *command, "--schedules", "jobs:SCHEDULES", cwd=tmp_path)
    assert "schedule often: created or updated" in result.err
    assert "often" in pgq(database, "schedules").out
    wrong = install_methods.pgq(
        database, *command, "--schedules", "jobs:HANDLERS", cwd=tmp_path, fails=True
    )
    assert wrong.code == 2
    assert "jobs:HANDLERS: must be a list of Schedule" in wrong.err


@pytest.mark.parametrize("target", ["worker", "tasks"])
def test_the_worker_warns_of_schedules_that_the_flag_replaces(database, client, tmp_path, target):
    (tmp_path / "jobs.py").write_text(
        "from datetime import timedelta\n"
        "from pgq_sql import Client, Schedule\n"
        "from pgq_sql.tasks import Tasks\n"
        f"tasks = Tasks(Client({database!r}))\n"
        "@tasks.task(queue='q')\n"
        "def report(): pass\n"
        "tasks.schedule(report.prepare(), name='report', every=timedelta(days=1))\n"
        "worker = tasks.worker()\n"
        "SCHEDULES = [Schedule('often', 'q', every=timedelta(days=1))]\n"
    )
    command = ("worker", f"jobs:{target}", "--until-idle", "--schedules", "jobs:SCHEDULES")
    result = install_methods.pgq(database, *command, cwd=tmp_path)

    applied = {row["name"] for row in pgq_json(database, "schedules")}
    assert applied == ({"often"} if target == "worker" else {"often", "report"})
    assert ("the worker does not apply 'report'" in result.err) == (target == "worker")
