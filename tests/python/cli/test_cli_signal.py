"""`pgq signal`, and the steps in `pgq job`."""

import re
from datetime import UTC, datetime, timedelta

import pytest

from support.commands.cli import assert_usage_error, pgq, pgq_json


@pytest.fixture
def job(client):
    client.enqueue("q", external_id="order-1")
    (job,) = client.claim("q", "w")
    return job


def test_signal_by_id_wakes_the_job_once(database, client, job):
    client.wait_for(1, job.token, "paid")
    assert (
        pgq(database, "signal", "1", "paid", "0.10000000000000000001").out == "job 1: delivered\n"
    )
    assert pgq_json(database, "signal", "1", "paid", "2") == {"job_id": 1, "outcome": "duplicate"}
    assert client.get_job(1).state == "ready"
    assert "signal paid: stored, value 0.10000000000000000001" in pgq(database, "job", "1").out


def test_signal_by_external_id_reads_stdin(database, client, job):
    selected = ("signal", "-q", "q", "--external-id", "order-1")
    assert pgq(database, *selected, "a", "-", text='{"by": "é"}').out == "job 1: stored\n"
    pgq(database, *selected, "b")
    assert [step.value for step in client.get_steps(1)] == [{"by": "é"}, None]


@pytest.mark.parametrize("selected", ["9", "--queue q --external-id other"])
def test_signal_fails_if_the_job_is_gone(database, job, selected):
    result = pgq(database, "signal", *selected.split(), "paid", fails=True)
    assert (result.code, result.out.endswith(": gone\n")) == (1, True)


@pytest.mark.parametrize(
    "arguments",
    ["1", "x paid", "1 paid yes", "1 paid 1 2", "-q q 1 paid", "-q q --external-id e 1 paid 2"],
)
def test_signal_rejects_wrong_arguments(arguments):
    assert_usage_error(f"signal {arguments}")


def test_job_shows_the_latest_steps_and_json_has_all(database, client, job):
    for number in range(100):
        client.save_step(1, job.token, f"part {number}", "x" * 500)
    client.save_step(1, job.token, "a\n\x1b[2J", False)
    client.wait_for(1, job.token, "review", timedelta(days=3), signal="approved")
    shown = pgq(database, "job", "1").out
    assert 'wait: "review" waits for the signal "approved" or its deadline until 2' in shown
    assert "wait review: waiting, signal approved, deadline 2" in shown
    assert r"step a\n\u001b[2J: saved, value false" in shown
    assert "(2 earlier not shown" in shown
    assert "part 1:" not in shown
    assert "x" * 100 not in shown
    steps = pgq_json(database, "job", "1")["steps"]
    assert (len(steps), steps[0]["value"]) == (102, "x" * 500)


def test_a_wait_without_a_deadline_shows_no_run_time(database, client, job):
    client.wait_for(1, job.token, "paid")
    client.enqueue("q", run_at=datetime(2200, 1, 1, tzinfo=UTC))
    _, waiting, scheduled = pgq(database, "jobs").out.splitlines()
    assert "on signal" in waiting
    assert "2200-01-01" in scheduled
    assert re.search(r"run_at +on signal\n", pgq(database, "job", "1").out)
    assert re.search(r"run_at +2200-01-01", pgq(database, "job", "2").out)
    stored = client.get_job(1).run_at
    assert datetime.fromisoformat(pgq_json(database, "job", "1")["run_at"]) == stored
    client.reschedule(1, run_at=datetime(2030, 1, 1, tzinfo=UTC))
    assert "on signal" not in pgq(database, "jobs").out


def test_stored_signal_names_the_awaited_ones_and_says_if_it_is_late(database, client, job):
    client.wait_for(1, job.token, "old", timedelta(0))
    client.wait_for_any(1, job.token, "review", ["yes", "no"])
    assert 'waiting for "no" or "yes"' in pgq(database, "signal", "1", "ja").err
    assert pgq_json(database, "signal", "1", "old")["too_late"] == "timed out"
    assert "wait review: waiting, signals yes or no" in pgq(database, "job", "1").out
    client.dead_letter_job(1)
    assert "too late: the job is dead" in pgq(database, "signal", "1", "yes").err


def test_sleep_is_shown_as_a_sleep_and_outlasts_promote(database, client, job):
    client.wait_for_any(1, job.token, "nap", ["nap"], timedelta(hours=1), options={"sleep": True})
    shown = pgq(database, "job", "1").out
    assert "sleep nap: sleeping" in shown
    assert "waits for" not in shown
    assert "sleeps until" in pgq(database, "jobs").out
    assert "Job 1 still waits" in pgq(database, "promote", "1").err
