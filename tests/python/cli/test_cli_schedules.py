"""`pgq schedules`, and the schedules of `pgq worker`."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from typer.testing import CliRunner

from pgq_sql import Client
from pgq_sql.cli import app
from support.install_methods import pgq, run


@pytest.fixture
def client(database: str) -> Iterator[Client]:
    with Client(database) as client:
        client.create_queue("reports")
        yield client


ADD = ("schedules", "add", "nightly", "reports", '{"a": 1}', "--cron", "30 2 * * *")


def test_a_schedule_s_life(database: str, client: Client) -> None:
    assert pgq(database, "schedules").err.startswith("no schedules yet; make one with: pgq ")
    zone = ("--timezone", "Europe/Berlin")
    assert pgq(database, *ADD, *zone).out.startswith('schedule "nightly" runs next at 20')
    assert pgq(database, *ADD, *zone).out.startswith('schedule "nightly" was so already, and runs')
    assert json.loads(pgq(database, *ADD, *zone, "--json").out)["changed"] is False
    told = pgq(database, "schedules").out
    assert told.splitlines()[1].startswith("nightly  reports  30 2 * * *  Europe/Berlin  20")
    assert pgq(database, "schedules", "list").out == told

    assert pgq(database, "schedules", "pause", "nightly").out == 'schedule "nightly" paused\n'
    assert "paused already" in pgq(database, "schedules", "pause", "nightly").out
    assert pgq(database, "schedules").out.rstrip().endswith("paused")
    assert pgq(database, "schedules", "resume", "nightly").out == 'schedule "nightly" resumed\n'
    gone = json.loads(pgq(database, "schedules", "remove", "nightly", "x", "--json").out)
    assert gone == [{"name": "nightly", "changed": True}, {"name": "x", "changed": False}]


def test_every_option(database: str, client: Client) -> None:
    pgq(
        *(database, "schedules", "add", "often", "reports", "--every", "90m", "--priority", "3"),
        *("--misfire", "all", "--misfire-window", "1d", "--overlap", "skip", "--expires-in", "1h"),
        *("--max-attempts", "2", "--visibility-timeout", "5m", "--headers", '{"h": 1.50}'),
    )
    client.schedule("other", "reports", cron="@daily", retry_jitter=(0.5, 1))
    often, other = json.loads(pgq(database, "schedules", "--json").out)
    assert (
        often.items()
        >= {
            "name": "often",
            "queue": "reports",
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


def test_next(database: str, client: Client) -> None:
    after = ("--after", "2027-03-27T12:00:00Z", "-n", "2")
    assert pgq(
        *(database, "schedules", "next", "--cron", "30 2 * * *", "--timezone", "Europe/Berlin"),
        *after,
    ).out.splitlines() == [
        "run at                Europe/Berlin",
        "2027-03-28T01:00:00Z  Sun 2027-03-28 03:00:00",
        "2027-03-29T00:30:00Z  Mon 2027-03-29 02:30:00",
    ]
    pgq(database, *ADD)
    told = json.loads(pgq(database, "schedules", "next", "nightly", *after, "--json").out)
    assert told == ["2027-03-28T02:30:00Z", "2027-03-29T02:30:00Z"]
    assert pgq(database, "schedules", "next", "--cron", "0 0 30 2 *").err == "never\n"


def test_what_cannot_be(database: str, client: Client) -> None:
    told = pgq(database, "schedules", "next", "x", fails=True)
    assert (told.code, told.err) == (1, 'pgq: there is no schedule "x". See: pgq schedules\n')
    told = pgq(database, "schedules", "add", "x", "reports", "--cron", "* * L * *", fails=True)
    assert told.err.startswith('pgq: cron expression is not valid: day of month "l". It is 1 to 31')
    told = pgq(database, "schedules", "pause", "x", fails=True)
    assert told.err.startswith('pgq: no such schedule: schedule "x".')


@pytest.mark.parametrize(
    "command",
    [
        "add",
        "add x",
        "add x reports {",
        "add x reports --every 5",
        "add x reports --every 1h --misfire some",
        "add x reports --every 1h --overlap no",
        "remove",
        "next x --cron @daily",
        "next --cron @daily -n -1",
        "--json list",
    ],
)
def test_wrong_usage(command: str, database: str, client: Client) -> None:
    result = CliRunner().invoke(app, ["schedules", *command.split()], env={"PGQ_DSN": database})
    assert result.exit_code == 2, result.output


def test_a_worker_declares_them(database: str, client: Client, tmp_path: Path) -> None:
    (tmp_path / "jobs.py").write_text(
        "from datetime import timedelta\n"
        "from pgq_sql import Schedule\n"
        "HANDLERS = {'reports': print}\n"
        "SCHEDULES = [Schedule('often', 'reports', every=timedelta(days=1))]\n"
    )
    command = (sys.executable, "-m", "pgq_sql.cli", "worker", "jobs:HANDLERS", "--until-idle")
    told = run(*command, "--schedules", "jobs:SCHEDULES", dsn=database, cwd=tmp_path)
    assert "schedule often: as declared from now on" in told.err
    assert "often" in pgq(database, "schedules").out
    wrong = run(*command, "--schedules", "jobs:HANDLERS", dsn=database, cwd=tmp_path, fails=True)
    assert wrong.code == 2
    assert "jobs:HANDLERS: is not a list of Schedule" in wrong.err
