"""What a page tells the operator after an action, a success or a restart."""

import random
import string
from datetime import timedelta

import pytest
from playwright.sync_api import expect

from pgq_sql.web import create_app
from pgq_sql.web._access._security import token_auth
from support.worker.modes import Mode

DAY = timedelta(days=1)
WAIT = 60_000


def working(client):
    return Mode("threads", typed=False).running(client, {"q": lambda _: "sent"})


def fail(client, errors):
    client.enqueue_many("q", errors)
    for job in client.claim("q", "w", n=len(errors)):
        client.retry(job.job_id, job.token, error=job.payload, delay=DAY)


@pytest.mark.lab
def test_request_ids_make_one_row_whose_jobs_can_be_watched(page, url, client):
    client.alter_queue("q", keep_done=DAY)
    choices = random.Random(1).choices
    ids = ["".join(choices(string.ascii_letters + string.digits, k=14)) for _ in range(500)]
    fail(client, [f"HTTP 503 (request req_{one})" for one in ids] + ["HTTP 410 (request req_1)"])
    page.goto(f"{url}/retrying")
    expect(page.locator("td[data-label=Jobs]")).to_have_text(["500", "1"])
    with working(client):
        page.click("tr:has-text('HTTP 503 (request req_#)') >> text=Promote…")
        page.get_by_role("button", name="Promote 500 jobs").click()
        expect(page.locator("#outcomes")).to_have_text("500 jobs promoted.")
        expect(page.locator("nav.states .count.done")).to_have_text("500", timeout=WAIT)
    assert client.count_matching({"state": "retrying"}) == 1


def test_each_row_selects_only_its_own_jobs(client):
    errors = ["status 500", "status 410", "status 1234567", "status a1b2c3", "status 4 of a@b.org"]
    fail(client, [*errors, "x" * 193 + " HTTP 1234567", "x" * 193 + " HTTP 503"])
    rows = client.count_retrying_by_error({})
    assert len(rows) == 6
    for row in rows:
        selected = client.count_matching({"state": "retrying", "error_pattern": row.pattern})
        assert selected == row.count, row.pattern
    for pattern, count in {"status #": 4, "status # of <1 address>": 1}.items():
        assert client.count_matching({"state": "retrying", "error_pattern": pattern}) == count


def test_selected_jobs_that_leave_no_history_are_accounted_for(page, url, client):
    client.alter_queue("q", keep_done=timedelta(0))
    for job in client.enqueue_many("q", range(3)):
        client.dead_letter_job(job.job_id, "refused")
    page.goto(f"{url}/jobs?state=dead")
    page.get_by_label("Select job 1").check()
    page.click("text=Redrive selected…")
    page.get_by_role("button", name="Redrive 1 job").click()
    expect(page.locator("tbody .badge")).to_have_text(["dead"] * 2)
    page.click("#select-all")
    page.click("text=Redrive selected…")
    page.get_by_role("button", name="Redrive 2 jobs").click()
    expect(page.locator("tbody .badge")).to_have_text(["ready"] * 2)
    with working(client):
        expect(page.locator("#missing")).to_contain_text("No longer stored: 2 jobs", timeout=WAIT)
    expect(page.get_by_text("No jobs found")).to_have_count(0)


def test_replayed_jobs_are_shown_in_their_queue(page, url, client):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    client.dead_letter_job(client.enqueue("q").job_id, "refused")
    page.goto(f"{url}/dead")
    page.click("text=Replay…")
    page.get_by_role("button", name="Replay 1 job").click()
    expect(page.locator("td[class=name]")).to_have_text(["q"])


def test_a_queue_is_resumed_from_a_job_whose_result_then_comes_first(page, url, client):
    client.alter_queue("q", keep_done=DAY)
    fail(client, ["refused"])
    client.promote(1)
    client.pause_queue("q")
    with working(client):
        page.goto(f"{url}/jobs/1")
        page.get_by_role("button", name="Resume queue").click()
        expect(page.locator("#outcomes")).to_have_text("The queue was resumed.")
        expect(page.locator("h1")).to_have_text("Job 1 done", timeout=WAIT)
    expect(page.locator(".stack h2")).to_contain_text(["Result", "Failed attempts"])
    page.goto(f"{url}/jobs")
    expect(page.locator("td.details")).to_contain_text("Earlier error: refused")
    expect(page.locator("td.details .failure")).to_have_count(0)


def test_an_open_page_says_how_to_get_the_new_token(page, serve, database):
    checks = [token_auth("old")]
    url = serve(create_app(database, auth=lambda request: checks[-1](request)))
    page.goto(f"{url}/queues?token=old")
    checks.append(token_auth("new"))
    expect(page.locator("#banner")).to_contain_text("Open the URL that pgq has", timeout=WAIT)
    page.context.request.get(f"{url}/queues?token=new")
    expect(page.locator("#banner")).to_be_hidden(timeout=WAIT)


@pytest.mark.parametrize("path", ["queues", "retrying", "dead"])
def test_a_search_for_a_queue_ignores_spaces(page, url, client, path):
    fail(client, ["refused"])
    client.dead_letter_job(client.enqueue("q").job_id, "refused")
    page.goto(f"{url}/{path}")
    page.get_by_label("Queue name").fill(" q ")
    with page.expect_navigation():
        page.keyboard.press("Enter")
    expect(page.locator("tbody tr")).to_have_count(1)
