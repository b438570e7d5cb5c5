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


@pytest.mark.parametrize("restore", [False, True])
@pytest.mark.parametrize(
    "path",
    ["/jobs/1/redrive", "/matching/redrive?state=dead", "/jobs/selected/redrive?selected=1"],
)
def test_the_confirmation_offers_to_restore_the_dependents(database, client, path, restore):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        assert 'href="/jobs/1/redrive"' in web.get("/jobs/1").text
        label = "Redrive 1 job and restore 2 jobs" if restore else "Redrive 1 job"
        page = submit(web, web.get(path), label).text
    assert "1 job redriven." in page
    assert ("2 jobs restored." in page) == restore
    assert states(client) == ["ready", *["waiting" if restore else "cancelled"] * 2]


@pytest.mark.parametrize("selection", [["1"], ["--queue", "q"]])
def test_the_command_restores_the_dependents(database, client, selection):
    command = ["redrive", "--cascade", *selection]
    assert pgq_json(database, *command, "--dry-run") == {"redriven": 1, "restored": 2}
    assert pgq(database, *command).out == "1 job redriven\n2 jobs restored\n"
    assert states(client) == ["ready", "waiting", "waiting"]


def test_the_command_rejects_a_job_that_is_not_dead(database):
    assert "no such dead job" in pgq(database, "redrive", "--cascade", "2", fails=True).err


def test_the_dashboard_leaves_many_dependents_to_the_command(database, client):
    first = client.enqueue("q").job_id
    client.enqueue_many("q", [None] * 1001, depends_on=[first])
    client.dead_letter_job(first)
    while client.count_matching({"state": ["waiting", "ready"]}):
        assert client.claim("q", "w", 1000) == []
    assert len(client.change_jobs("redrive", {"ids": [first]}, dry_run=True, cascade=True)) == 1001
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        page = web.get(f"/jobs/{first}/redrive").text
    assert "pgq redrive --cascade" in page
    assert "and restore" not in page
    assert pgq_json(database, "redrive", "--cascade", str(first))["restored"] == 1001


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
    assert "and restore" not in page
