"""Cancel says what it ends, Restore undoes it, and a job's page offers the action that helps."""

import re
from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.integrations.web import submit

DAY = timedelta(days=1)


@pytest.fixture
def web(database):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        yield web


@pytest.fixture
def chain(client):
    """Job 2 depends on job 1, and job 3 on job 2."""
    client.alter_queue("q", keep_done=DAY)
    client.enqueue("q", {"to": "<ann>"}, headers={"task": "mail"})
    client.enqueue("q", depends_on=[1])
    client.enqueue("q", depends_on=[2])


def end_dependents(client):
    for _ in range(3):
        assert client.claim("q", "w", n=10) == []
    assert states(client) == ["cancelled"] * 3


def states(client):
    return [job.state for job in client.find_jobs({})]


def run_all(client):
    order = []
    while claimed := client.claim("q", "w", n=10):
        (job,) = claimed
        order.append(job.job_id)
        client.ack(job.job_id, job.token)
    return order


def main_buttons(web, job_id):
    return re.findall(r'class="(?:button )?primary"[^>]*>(.*?)<', web.get(f"/jobs/{job_id}").text)


def test_cancel_and_restore_a_job_with_its_dependents(web, client, chain):
    question = web.get("/jobs/1/cancel")
    for text in (">mail<", "&lt;ann&gt;", "This job can be restored", "also cancels 2 jobs"):
        assert text in question.text
    result = submit(web, question, "Cancel 1 job and 2 dependents")
    assert result.url.path == "/jobs/1"
    end_dependents(client)
    assert 'href="/jobs/1/restore"' in web.get("/jobs/1").text
    question = web.get("/jobs/1/restore")
    assert "also restores 2 jobs" in question.text
    result = submit(web, question, "Restore 1 job")
    assert "1 job restored. 2 jobs restored as well" in result.text
    assert run_all(client) == [1, 2, 3]


@pytest.mark.parametrize(
    ("path", "button"),
    [
        ("/jobs/selected/restore?selected=1&selected=3", "Restore 2 jobs"),
        ("/matching/restore?queue=q", "Restore 3 jobs"),
        ("/matching/restore?task=mail", "Restore 1 job"),
    ],
)
def test_restore_selected_rows_and_matches(web, client, chain, path, button):
    client.cancel(1)
    end_dependents(client)
    listing = web.get("/jobs?queue=q").text
    assert "Restore selected" in listing
    assert "Restore matching" in listing
    assert submit(web, web.get(path), button).status_code == 200
    assert run_all(client) == [1, 2, 3]


def test_restore_reports_a_new_match_and_leaves_its_dependents(web, client, chain):
    client.enqueue("q", headers={"task": "mail"})
    client.cancel(4)
    question = web.get("/matching/restore?task=mail")
    client.cancel(1)
    for _ in range(3):
        assert client.claim("q", "w", n=10) == []
    result = submit(web, question, "Restore 1 job").text
    assert states(client) == ["cancelled", "cancelled", "cancelled", "ready"]
    assert "restored as well" not in result
    assert "1 job restored. 1 job unchanged: not part of the confirmation (#1)." in result


def test_a_confirmation_hides_the_task_and_arguments(database, chain):
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=True)) as web:
        page = web.get("/jobs/1/cancel").raise_for_status().text
    assert "ann&gt;" not in page
    assert ">mail<" not in page


def test_a_confirmation_says_which_jobs_cannot_be_restored(web, client):
    client.enqueue("q", keep_done=timedelta(0))
    client.enqueue("q", keep_done=DAY)
    assert "1 job cannot be restored" in web.get("/matching/cancel?queue=q").text
    question = web.get("/jobs/1/cancel")
    assert "This job cannot be restored" in question.text
    assert submit(web, question, "Cancel 1 job").url.path == "/jobs"
    assert "<h1>Job 1 is not stored</h1>" in web.get("/jobs/1").text


def test_the_main_button_removes_what_holds_a_job_back(web, client):
    client.enqueue("q", group_key="g", delay=DAY)
    assert main_buttons(web, 1) == ["Promote"]
    client.pause_group("q", "g")
    assert main_buttons(web, 1) == ["Resume group"]
    client.pause_queue("q")
    assert main_buttons(web, 1) == ["Resume queue"]
    assert 'Paused</b>\n · <a href="/queue?name=q"' in re.sub(" +", " ", web.get("/jobs/1").text)
    submit(web, web.get("/jobs/1"), "Resume queue")
    assert submit(web, web.get("/jobs/1"), "Resume group").url.path == "/jobs/1"
    assert main_buttons(web, 1) == ["Promote"]


def test_discard_says_that_a_blocked_group_continues(web, client):
    client.alter_queue("q", dead_group="block", group_limit=1)
    for _ in range(2):
        client.enqueue("q", group_key="g")
    (job,) = client.claim("q", "w")
    client.dead_letter(job.job_id, job.token, "failed")
    assert main_buttons(web, 2) == ["Open blocking job"]
    assert "1 job blocks its group" in web.get("/jobs/1/discard").text


def test_the_page_of_a_dead_letter_says_so(web, client):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    client.enqueue("q")
    assert "is a dead letter" not in web.get("/jobs/1").text
    client.dead_letter_job(1)
    assert "This job is a dead letter" in web.get("/jobs/2").text


def test_cancel_counts_the_dependents_that_it_lets_run(web, client, chain):
    client.enqueue("q", depends_on=[3], on_dead="run")
    assert "lets 1 job run without waiting" in web.get("/jobs/1/cancel").text


def test_restore_warns_of_a_handler_that_may_still_run(web, client, chain):
    client.claim("q", "w")
    client.cancel(1)
    assert "that handler may still be running" in web.get("/jobs/1/restore").text


def test_restore_says_once_why_a_job_is_suspended(web, client, chain):
    client.cancel(2)
    client.dead_letter_job(1, "<broken>; größer")
    page = submit(web, web.get("/jobs/2/restore"), "Restore 1 job")
    assert "is suspended: job 2: job 1 died: &lt;broken&gt;; größer" in page.text
    assert "Warning:" not in web.get(page.url).text
