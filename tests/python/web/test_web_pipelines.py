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
    "path", ["/jobs/1/redrive", "/matching/redrive?state=dead", "/jobs/selected/redrive?selected=1"]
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


def test_a_plain_redrive_names_the_jobs_that_stay_cancelled(database, client):
    assert "pgq restore 2 3" in pgq(database, "redrive", "1").err
    pgq(database, "restore", "2", "3")
    assert states(client) == ["ready", "waiting", "waiting"]
