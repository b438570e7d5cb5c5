"""A row of Dead or Retrying describes all of its jobs, and its actions change only those."""

import html
import re
from datetime import timedelta

import psycopg
import pytest
from playwright.sync_api import expect
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.integrations.web import all_pages, submit

ERRORS = ["shelf 503"] * 3 + ["shelf 41", "shelf 410", "shelf 410", "refused"]


def opened(dsn, **options):
    return TestClient(create_app(dsn, auth=lambda _: True, **options))


def fail(client, queue, errors, state="dead"):
    client.enqueue_many(queue, errors)
    for job in client.claim(queue, "w", n=len(errors)):
        error = f'Traceback (most recent call last):\n  File "a.py", line 41\n{job.payload}'
        if state == "dead":
            client.dead_letter(job.job_id, job.token, error)
        else:
            client.retry(job.job_id, job.token, error=error, delay=timedelta(hours=1))


def links(page, label):
    return [html.unescape(one) for one in re.findall(rf'href="([^"]*)">{label}', page.text)]


def rows(page):
    found = re.findall(r'<b>(\d+)</b></td>.*?class="failure".*?>(.*?)<', page.text, re.DOTALL)
    return [(int(count), html.unescape(text)) for count, text in found]


@pytest.mark.parametrize(
    ("state", "has_letters", "label", "button"),
    [
        ("retrying", False, "Cancel…", "Cancel 1 job"),
        ("dead", False, "Redrive…", "Redrive 1 job"),
        ("dead", True, "Replay…", "Replay 1 job"),
    ],
)
def test_change_one_variant(page, url, client, state, has_letters, label, button):
    if has_letters:
        client.create_queue("letters")
        client.alter_queue("q", dead_letter_queue="letters")
    fail(client, "q", ERRORS, state)
    counts, errors = page.locator("td[data-label=Jobs]"), page.locator("a.failure")
    page.goto(f"{url}/{state}")
    expect(errors).to_have_text(["shelf #", "refused"])
    expect(counts).to_have_text(["6", "1"])
    page.get_by_text("Show variants").click()
    expect(errors).to_have_text(["shelf 503", "shelf 410", "shelf 41"])
    expect(counts).to_have_text(["3", "2", "1"])
    variants = page.url
    page.locator("tbody tr").last.get_by_text(label).click()
    page.get_by_role("button", name=button).click()
    page.locator("#outcomes").wait_for()
    page.goto(variants)
    expect(errors).to_have_text(["shelf 503", "shelf 410"])
    expect(counts).to_have_text(["3", "2"])


@pytest.mark.parametrize("hide_payloads", [False, True])
def test_a_row_of_letters_leaves_other_errors_and_queues(database, client, hide_payloads):
    client.create_queue("letters")
    client.create_queue("other")
    for queue in ("q", "other"):
        client.alter_queue(queue, dead_letter_queue="letters")
        fail(client, queue, ["timeout", "timeout", "refused"])
    with opened(database, hide_payloads=hide_payloads) as web:
        page = web.get("/dead?queue=q")
        assert not links(page, "Redrive all letters") + links(page, "List dead jobs")
        assert len(all_pages(web, *links(page, "List dead letters"))) == 3
        assert [len(all_pages(web, link)) for link in links(page, "Find similar")] == [2, 1]
        submit(web, web.get(links(page, "Replay")[0]), "Replay 2 jobs")
        assert web.get("/matching/cancel?letters_of=q&payload_has=1").status_code == 400
    assert [job.payload for job in client.list_jobs(queue="q")] == ["timeout"] * 2
    assert client.queue_stats("letters").ready == 4


def test_the_dead_jobs_of_a_dropped_queue_have_no_broken_link(database, client):
    client.create_queue("old")
    fail(client, "old", ["shelf 503"])
    fail(client, "q", ["shelf 410"])
    client.drop_queue("old", force=True)
    with opened(database) as web:
        for path in ("/dead", "/jobs?state=dead"):
            page = web.get(path)
            assert page.text.count("(dropped)") == 1
            for link in links(page, ""):
                assert link.startswith(("#", "?")) or web.get(link).status_code == 200, link
        variants = [rows(web.get(link)) for link in links(web.get("/dead"), "Show variants")]
    assert variants == [[(1, "shelf 410")], [(1, "shelf 503")]]


def test_variants_reject_a_condition_that_their_actions_would_ignore(database, client):
    fail(client, "q", ERRORS)
    with opened(database) as web:
        assert web.get("/dead?error_pattern=shelf+%23&task=send").status_code == 400


@pytest.mark.parametrize(("state", "function"), [("retrying", "retry"), ("dead", "dead_letter")])
def test_variants_through_a_router(cluster, state, function):
    cluster.place("far", 1)
    with psycopg.connect(cluster.shards[1], autocommit=True) as conn:
        for error in ("shelf 503", "shelf 503", "shelf 410"):
            conn.execute("select pgq_sql.enqueue('far', '0')")
            delay = ", delay => '1 h'" if state == "retrying" else ""
            conn.execute(
                f"select pgq_sql.{function}(job_id, token, %s{delay})"
                " from pgq_sql.claim('far', 'w')",
                [error],
            )
    with opened(cluster.dsn) as web:
        page = web.get(*links(web.get(f"/{state}"), "Show variants"))
    assert rows(page) == [(2, "shelf 503"), (1, "shelf 410")]


def test_similar_retrying_jobs_are_the_first_tab(page, url, client):
    fail(client, "q", ["refused"], "retrying")
    page.goto(f"{url}/retrying")
    page.click("text=Find similar")
    expect(page.locator("nav.states a")).to_have_text(["Retrying 1"])
