"""The dashboard and `pgq redrive` resume a pipeline whose first job has died."""

import pytest
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.commands.cli import pgq, pgq_json
from support.integrations.web import submit


@pytest.fixture(autouse=True)
def failed(client):
    for job_id in range(3):
        client.enqueue("q", depends_on=[job_id] if job_id else None)
    client.dead_letter_job(1)
    for _ in range(3):
        assert client.claim("q", "w") == []


def states(client):
    return [client.get_job(job_id).state for job_id in (1, 2, 3)]


@pytest.mark.parametrize(
    "path",
    ["/jobs/1/redrive", "/matching/redrive?state=dead", "/jobs/selected/redrive?selected=1"],
)
def test_the_dashboard_restores_the_dependents(database, client, path):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        assert 'href="/jobs/1/redrive"' in web.get("/jobs/1").text
        question = web.get(path)
        assert "This also restores 2 jobs" in question.text
        page = submit(web, question, "Redrive 1 job").text
    assert "1 job redriven." in page
    assert "2 jobs restored." in page
    assert states(client) == ["ready", "waiting", "waiting"]


@pytest.mark.parametrize("selection", [["1"], ["--queue", "q"]])
def test_the_command_restores_the_dependents(database, client, selection):
    pgq(database, "redrive", *selection)
    assert states(client) == ["ready", "waiting", "waiting"]


def test_the_command_counts_the_dependents_of_a_filter(database, client):
    command = ["redrive", "--ids", "1"]
    assert pgq_json(database, *command, "--dry-run") == {"redriven": 1, "restored": 2}
    assert pgq(database, *command).out == "1 job redriven\n2 jobs restored\n"
    assert states(client) == ["ready", "waiting", "waiting"]


def test_the_dashboard_counts_only_the_first_dependents(database, client):
    first = client.enqueue("q").job_id
    client.enqueue_many("q", [None] * 1001, depends_on=[first])
    client.dead_letter_job(first)
    while client.count_matching({"state": ["waiting", "ready"]}):
        assert client.claim("q", "w", 1000) == []
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        assert "restores at least 1,000 jobs" in web.get(f"/jobs/{first}/redrive").text


@pytest.fixture
def superseded(client):
    """Job 5 is superseded. Its dependency 4 and its child 6 are dead."""
    client.enqueue("q")
    client.enqueue("q", depends_on=[4], external_id="e")
    client.enqueue("q", parent_id=5)
    client.dead_letter_job(4)
    client.dead_letter_job(6)
    assert client.enqueue("q", external_id="e").outcome == "inserted"


REPEATED_WORK = "work may be done twice: job 5 waited for job 4"


def test_the_command_reports_a_superseded_tree(database, superseded):
    assert "(parent ended): 6" in pgq(database, "redrive", "--queue", "q", "--dry-run").err
    assert pgq(database, "redrive", "6").err.count("job 5 waited for job 6") == 1
    assert pgq(database, "redrive", "4").err.count(REPEATED_WORK) == 1


def test_the_dashboard_reports_a_superseded_tree(database, superseded):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        assert "/jobs/6/redrive" not in web.get("/jobs/6").text
        assert "the parent has ended" in web.get("/jobs/6/redrive").text
        assert "job 5 waited for job 6" in web.get("/jobs/selected/redrive?selected=6").text
        assert 'href="/jobs/4/redrive"' in web.get("/jobs/4").text
        page = web.get("/jobs/4/redrive").text
    assert REPEATED_WORK in page
    assert "also restores" not in page
