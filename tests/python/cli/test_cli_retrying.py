"""Retrying, sleeping and awaiting jobs in `pgq stats`, `pgq jobs` and the bulk commands."""

from datetime import timedelta

import pytest

from pgq_sql.cli._commands import listing
from support.commands.cli import assert_usage_error, pgq, pgq_json

HOUR = timedelta(hours=1)
KEYS = ("retrying", "sleeping", "awaiting_signal")


def fail(client, *errors):
    for error in errors:
        client.enqueue("mails", 1)
        (job,) = client.claim("mails", "me")
        client.retry(job.job_id, job.token, error=error, delay=HOUR)


@pytest.fixture
def mails(client, conn):
    client.create_queue("mails")
    fail(client, "HTTP 502", "HTTP 503", "bell \a")
    client.enqueue("mails", 1)
    conn.execute("select pgq_sql.wait_for(job_id, token, 'paid') from pgq_sql.claim('mails', 'w')")
    client.enqueue("mails", 1, delay=HOUR)


@pytest.mark.usefixtures("mails")
def test_stats_and_listings_show_substates(database, client):
    client.create_queue("other")
    counts = {row["queue"]: [row[key] for key in KEYS] for row in pgq_json(database, "stats")}
    assert (counts["mails"], counts["other"]) == ([3, 0, 1], [0, 0, 0])
    assert pgq(database, "stats", "mails").out.split()[-3:] == ["3", "0", "1"]
    assert pgq(database, "top").out.split()[-3:] == ["3", "0", "1"]
    substates = [job["substate"] for job in pgq_json(database, "jobs")]
    assert substates == [*["retrying"] * 3, "awaiting_signal", None]
    _, *rows = pgq(database, "jobs", "--state", "retrying", "--newest").out.splitlines()
    assert [row.split()[:4] for row in rows] == [
        [job_id, "mails", "scheduled", "retrying"] for job_id in "321"
    ]
    assert pgq(database, "jobs", "--state", "awaiting_signal", "--count").out == "1\n"


@pytest.mark.usefixtures("mails")
def test_error_groups(database, monkeypatch):
    groups = pgq_json(database, "jobs", "--by-error")
    assert {one["pattern"] for one in groups} == {"HTTP 502", "HTTP 503", "bell \a"}
    shown = pgq(database, "jobs", "mails", "--state", "retrying", "--by-error")
    assert "HTTP 503" in shown.out
    assert "\a" not in shown.out
    assert shown.err == ""
    assert len(pgq_json(database, "jobs", "--by-error", "--error-has", "bell")) == 1
    monkeypatch.setattr(listing, "BOUND", 1)
    assert "use --all" in pgq(database, "jobs", "--by-error").err
    assert pgq(database, "jobs", "--by-error", "--all").err == ""
    for options in ("--state dead", "--count", "--after 1", "--newest"):
        assert_usage_error(f"jobs --by-error {options}")


@pytest.mark.usefixtures("mails")
@pytest.mark.parametrize(
    ("command", "outcome"),
    [
        ("promote", "promoted"),
        ("reschedule --delay 1d", "rescheduled"),
        ("suspend", "suspended"),
        ("cancel --yes", "cancelled"),
    ],
)
def test_acting_on_a_group(database, command, outcome):
    words = (database, *command.split())
    without_state = pgq(*words, "--error-pattern", "HTTP #")
    assert without_state.out == f"0 jobs {outcome}\n"
    assert pgq_json(*words, "--state", "retrying", "--error-pattern", "HTTP #") == {outcome: 2}
    assert pgq_json(*words, "--state", "retrying", "--error-pattern", r"bell \u0007") == {
        outcome: 1
    }
