"""Operators see the retries that use no attempt."""

import html
import re

import pytest
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.commands.cli import pgq, pgq_json

FAIL_STEP = "fail_step(job_id, token, 'ship', 5, 'OSError', 'the warehouse is down')"


def run_once(conn, call):
    conn.execute(
        f"select pgq_sql.{call}, pgq_sql.release(job_id, token) from pgq_sql.claim('q', 'w')"
    )


def step_findings(client):
    return [one for one in client.doctor() if one.finding == "steps keep failing"]


@pytest.fixture
def outage(client, conn):
    client.enqueue("q")
    for _ in range(3):
        assert not step_findings(client)
        run_once(conn, FAIL_STEP)


def test_the_commands_show_a_failing_step(client, database, outage):
    (finding,) = step_findings(client)
    assert (finding.severity, finding.subject) == ("warning", 'queue "q"')

    listed = pgq(database, "jobs").out
    assert "0/25, step 3/5" in listed
    assert "the warehouse is down" in listed
    assert finding.detail in pgq(database, "jobs", "q", "--by-error").err
    assert pgq_json(database, "jobs", "--state", "retrying") == []


def test_the_overview_links_to_a_failing_step(database, outage):
    with TestClient(create_app(database, auth=lambda _: True)) as browser:
        link = re.search(r'href="(/jobs\?ids=[^"]*)"', browser.get("/").text)[1]
        page = browser.get(html.unescape(link)).text

    assert "step 3/5" in page
    assert "the warehouse is down" in page


@pytest.mark.parametrize("end", ["save_step(job_id, token, 'ship')", FAIL_STEP.replace("5", "1")])
def test_a_step_that_has_ended_is_not_shown(client, conn, database, outage, end):
    run_once(conn, end)

    assert not step_findings(client)
    assert "0/25, step" not in pgq(database, "jobs").out


def test_lists_show_the_retries_of_the_celery_adapter(client, conn, database):
    client.enqueue("q")
    run_once(conn, "save_retry_state(job_id, token, 2)")

    assert "0/25, retry 2" in pgq(database, "jobs").out
    assert pgq_json(database, "jobs")[0]["attempt"] == 0
    with TestClient(create_app(database, auth=lambda _: True)) as browser:
        assert "retry 2" in browser.get("/jobs").text
