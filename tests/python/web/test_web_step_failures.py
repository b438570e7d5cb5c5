"""The page of a job and `pgq job` show the failed attempts of steps, which can be reopened."""

from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.commands.cli import assert_usage_error, pgq, pgq_json
from support.integrations.web import submit

REOPEN = "/jobs/1/reopen?name=ship"


def opened(dsn, **options):
    return TestClient(create_app(dsn, auth=lambda _: True, **options))


@pytest.fixture
def job(client):
    client.enqueue("q", keep_done=timedelta(hours=1))
    (job,) = client.claim("q", "w")
    client.fail_step(1, job.token, "charge", 3)
    client.save_step(1, job.token, "charge", 7)
    client.fail_step(
        1, job.token, "ship", 1, exception_name="Lost", message="no\nvan", data="secret", error="e"
    )
    client.begin_step(1, job.token)
    client.fail_step(1, job.token, "refund", 1)
    client.fail_step(1, job.token, "<i>\x1b", 5, message="<i>", data="<i>")
    return job


def test_the_command_shows_each_failure_once(database, job):
    text = pgq(database, "job", "1").out
    assert "step charge: saved, 1 of 3 attempts failed\n" in text
    assert (
        "step ship: failed, 1 of 1 attempts failed, a redrive replays the failure\n"
        "        error: Lost: no\\nvan\n        data: secret\n"
    ) in text
    assert "step refund: failed, 1 of 1 attempts failed, a redrive gives it new attempts\n" in text
    assert "step <i>\\u001b: retrying, 1 of 5 attempts failed\n" in text
    assert text.count("ship") == 1
    shown = pgq_json(database, "job", "1")
    assert [step["name"] for step in shown["steps"]] == ["charge"]
    ship = shown["step_failures"][1]
    assert (ship["name"], ship["followed"], ship["data"]) == ("ship", True, "secret")


def test_the_page_shows_each_failure_once_and_can_hide_data(database, client, job):
    with opened(database) as web:
        page = web.get("/jobs/1").text
    assert "<b>charge</b> · saved · 1 of 3 attempts failed" in page
    assert "retrying · 1 of 5 attempts failed" in page
    for text in ("<b>ship</b>", "Lost: no\nvan", "secret", "replays the", "gives it new attempts"):
        assert page.count(text) == 1, text
    assert "<i>" not in page
    assert REOPEN not in page  # The job is running.
    client.dead_letter(1, job.token)
    with opened(database, hide_payloads=True, read_only=True) as web:
        page = web.get("/jobs/1").text
    assert "<b>ship</b>" in page
    assert "secret" not in page
    assert REOPEN not in page


def test_a_dead_letter_shows_the_failures_of_its_job(database, client, job):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    client.dead_letter(1, job.token)
    assert "step charge: saved, 1 of 3 attempts failed" in pgq(database, "job", "2").out
    with opened(database) as web:
        assert "/jobs/2/reopen?name=ship" in web.get("/jobs/2").text
    pgq(database, "reopen", "2", "ship")
    client.redrive_queue("letters")
    assert client.get_step_failures(1) == []


def test_a_done_job_offers_no_redrive(database, client, job):
    client.ack(1, job.token)
    with opened(database) as web:
        for text in (web.get("/jobs/1").text, pgq(database, "job", "1").out):
            assert "1 of 1 attempts failed" in text
            assert "a redrive" not in text
            assert REOPEN not in text


def test_the_command_reopens_a_step(database, client, job):
    assert pgq(database, "reopen", "1", "ship", fails=True).out == "job 1, step ship: running\n"
    client.dead_letter(1, job.token)
    expected = {"job_id": 1, "name": "ship", "outcome": "reopened"}
    assert pgq_json(database, "reopen", "1", "ship") == expected
    assert "not failed" in pgq(database, "reopen", "1", "ship", fails=True).out
    assert "gone" in pgq(database, "reopen", "2", "ship", fails=True).out
    assert_usage_error("reopen 1")


def test_the_page_reopens_a_step(database, client, job):
    with opened(database) as web:
        assert "currently running" in submit(web, web.get(REOPEN), "Reopen step").text
        client.dead_letter(1, job.token)
        assert REOPEN in web.get("/jobs/1").text
        page = submit(web, web.get(REOPEN), "Reopen step").text
        assert "The step was reopened" in page
        assert "<b>ship</b>" not in page
        assert "has no failed attempts" in submit(web, web.get(REOPEN), "Reopen step").text
        for name in ("", "x" * 201, "%00"):
            form = {"csrf_token": web.cookies["pgq_csrf"]}
            assert web.post(f"/jobs/1/reopen?name={name}", data=form).status_code == 400, name
