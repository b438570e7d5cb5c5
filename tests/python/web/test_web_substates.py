"""Retrying, sleeping and awaiting jobs on the dashboard."""

import html
import re
from datetime import timedelta

import pytest
from playwright.sync_api import expect
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.integrations.web import all_pages, submit

HOUR = timedelta(hours=1)


@pytest.fixture
def web(database):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        yield web


@pytest.fixture
def jobs(client):
    """Jobs 1 to 4 are retrying, 5 sleeps, 6 awaits a signal, and 7 is only delayed."""
    client.enqueue_many("q", range(6))
    claimed = client.claim("q", "w", n=6)
    for job, error in zip(claimed, ["no <user> 41", "no <user> 42", "refused", None], strict=False):
        client.retry(job.job_id, job.token, error=error, delay=HOUR)
    client.wait_for_any(5, claimed[4].token, "nap", ["nap"], HOUR, options={"sleep": True})
    client.wait_for(6, claimed[5].token, "review", signal="approved")
    for job in claimed[4:]:
        client.release(job.job_id, job.token, delay=HOUR)
    client.enqueue("q", delay=HOUR)


def links(page, label):
    return [html.unescape(one) for one in re.findall(rf'href="([^"]*)">{label}', page.text)]


def text_of(page):
    return " ".join(re.sub("<.*?>", "", page.text, flags=re.DOTALL).split())


@pytest.mark.usefixtures("jobs")
def test_counts_and_tabs(web):
    for path in ("/", "/queues"):
        assert links(web.get(path), "4<") == ["/jobs?queue=q&state=retrying"]
    for path in ("/queue?name=q", "/jobs", "/jobs?queue=q", "/jobs?older_than=0"):
        assert "Retrying 4 Sleeping 1 Awaiting signal 1" in text_of(web.get(path)), path
    assert "All 7 " in text_of(web.get("/jobs?state=retrying"))
    for state, ids in {"retrying": [4, 3, 2, 1], "sleeping": [5], "awaiting_signal": [6]}.items():
        assert all_pages(web, f"/jobs?q=state:{state}") == ids
    badges = re.findall(r'class="badge (\w+)', web.get("/jobs").text)
    assert badges == ["scheduled", "awaiting_signal", "sleeping", *["retrying"] * 4]


@pytest.mark.usefixtures("jobs")
def test_act_on_the_jobs_with_one_error(web, client, database):
    page = web.get("/retrying")
    assert "no &lt;user&gt; #" in page.text
    assert [all_pages(web, link) for link in links(page, "Find similar")] == [[2, 1], [4], [3]]
    result = submit(web, web.get(links(page, "Promote")[0]), "Promote 2 jobs")
    assert "2 jobs promoted." in result.text
    submit(web, web.get(links(page, "Cancel")[1]), "Cancel 1 job")
    assert all_pages(web, "/jobs?state=ready") == [2, 1]
    assert all_pages(web, "/jobs?state=scheduled") == [7, 6, 5, 3]

    client.create_queue("other")
    assert "No retrying jobs" in web.get("/retrying?queue=other").text
    assert web.get("/retrying?queue=nope").status_code == 404
    with TestClient(create_app(database, auth=lambda _: True, read_only=True)) as reader:
        assert "/matching" not in reader.get("/retrying").text
        assert "/signal" not in reader.get("/jobs").text


@pytest.mark.usefixtures("jobs")
def test_counts_in_a_long_queue(web, client):
    client.enqueue_many("q", [0] * 1000)
    assert "Retrying 4 Sleeping 1 Awaiting signal 1" in text_of(web.get("/jobs"))
    assert "only a part" not in web.get("/retrying").text


@pytest.mark.usefixtures("jobs")
def test_the_main_action_of_a_waiting_job_sends_its_signal(page, url, client):
    for job_id, label in ((5, "End sleep…"), (6, "Send signal…")):
        page.goto(f"{url}/jobs/{job_id}")
        expect(page.locator(".primary")).to_have_text([label])
        page.goto(f"{url}/jobs")
        page.locator(f"#job-{job_id}").get_by_text(label).click()
        page.get_by_role("button", name="Send signal").click()
        expect(page.get_by_role("status")).to_have_text(f"The signal was delivered (#{job_id}).")
        assert client.get_job(job_id).state == "ready"


@pytest.mark.usefixtures("jobs")
def test_the_link_to_error_groups_drops_no_condition(web):
    page = web.get("/jobs?queue=q&state=retrying")
    assert links(page, "Group by error") == ["/retrying?queue=q"]
    page = web.get("/jobs?queue=q&state=retrying&error_has=refused")
    assert 'id="job-3"' in page.text
    assert not links(page, "Group by error")


@pytest.mark.usefixtures("jobs")
def test_an_error_pattern_without_a_state_points_to_retrying_jobs(web):
    note = web.get("/jobs?error_pattern=refused").text.partition("only on the tab")[2]
    assert all_pages(web, html.unescape(re.findall('href="(.*?)"', note)[0])) == [3]
