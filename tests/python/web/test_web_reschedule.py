"""The dashboard reschedules one job, selected jobs and the matches of a filter."""

import re
from datetime import UTC, datetime

import pytest
from starlette.testclient import TestClient

from pgq_sql.web import create_app

PAGES = {
    "/jobs/1/reschedule": [1],
    "/jobs/selected/reschedule?selected=1&selected=3": [1, 3],
    "/matching/reschedule?queue=q": [1, 2, 3],
}


@pytest.fixture
def web(database, client):
    client.enqueue_many("q", range(3))
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        yield web


def answer(web, path, **entered):
    page = web.get(path).raise_for_status().text
    hidden = dict(re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', page))
    return web.post(path, data=hidden | entered)


def scheduled(client):
    return {job.job_id: job.run_at for job in client.find_jobs({"state": "scheduled"})}


@pytest.mark.parametrize(("path", "ids"), PAGES.items())
def test_the_entered_time_is_applied_and_logged(web, client, caplog, path, ids):
    caplog.set_level("INFO", "pgq_sql.web.actions")
    assert "rescheduled." in answer(web, path, run_at="2100-01-31T12:00").text
    assert scheduled(client) == dict.fromkeys(ids, datetime(2100, 1, 31, 12, tzinfo=UTC))
    assert "2100-01-31T12:00:00+00:00" in caplog.text
    answer(web, path, delay="0").raise_for_status()
    assert scheduled(client) == {}


def test_an_invalid_time_changes_nothing(web, client):
    both = {"run_at": "2100-01-31T12:00", "delay": "1 hour"}
    for entered in ({}, both, {"run_at": "soon"}, {"delay": "soon"}, {"delay": "-1 hour"}):
        assert answer(web, "/jobs/1/reschedule", **entered).status_code == 400
    assert scheduled(client) == {}
