"""The page of a job and `pgq job` show the retries that a consumer counts itself."""

import re

from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.commands.cli import pgq, pgq_json

NOTE = "These retries use no attempt"


def retry(client, *errors, state=None):
    client.enqueue("q")
    for retries, error in enumerate(errors, 1):
        (job,) = client.claim("q", "w")
        client.save_retry_state(job.job_id, job.token, retries, state=state, error=error)
        client.release(job.job_id, job.token)


def job_page(dsn, **options):
    with TestClient(create_app(dsn, auth=lambda _: True, **options)) as web:
        return web.get("/jobs/1").raise_for_status().text


def counts(page):
    return re.findall(r"<dt>(?:Retries|Failures in a row)</dt><dd>(\d+)</dd>", page)


def assert_no_retry_state(dsn):
    assert "retry state" not in pgq(dsn, "job", "1", fails=False).out
    assert pgq_json(dsn, "job", "1")["retry_state"] is None
    assert "Retry state" not in job_page(dsn)


def test_counts_and_escaped_state(database, client):
    state = {"page": "<i>\x1b\x9b"}
    retry(client, None, "down", "down", state=state)
    text = pgq(database, "job", "1").out
    assert "retry state\n    retries: 3\n    failures in a row: 2\n    state: {" in text
    assert "<i>\\u001b\\u009b" in text
    assert NOTE in text
    shown = pgq_json(database, "job", "1")
    assert shown["retry_state"] == {"retries": 3, "failures": 2, "state": state}
    page = job_page(database)
    assert counts(page) == ["3", "2"]
    assert "&lt;i&gt;" in page
    assert "<i>" not in page
    assert NOTE in page


def test_hidden_state(database, client):
    retry(client, "down", state="secret")
    page = job_page(database, hide_payloads=True)
    assert counts(page) == ["1", "1"]
    assert "secret" not in page


def test_long_state(database, client):
    state = "x" * 200_000
    retry(client, "down", state=state)
    assert "x" * 201 not in pgq(database, "job", "1").out
    assert pgq_json(database, "job", "1")["retry_state"]["state"] == state
    page = job_page(database)
    assert "Truncated. pgq job --json" in page
    assert len(page) < len(state)


def test_job_without_retry_state(database, client):
    retry(client)
    assert_no_retry_state(database)
